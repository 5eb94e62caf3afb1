// Package rootfs builds the root disk that all guests share. It holds the kernel's modules and
// Debian's network tools and, for a Kubernetes node, the kubelet, kube-proxy and containerd. Start
// with Image.
package rootfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// layout is part of the cache key. Increment it whenever the contents of the disk change.
const layout = "9"

// Program directories on a node.
const (
	BinDir = "/usr/local/bin"
	CNIDir = "/opt/cni/bin"
)

// debian maps Debian packages to the programs that nodes get from them.
func debian() map[string][]string {
	return map[string][]string{
		"iptables":  {"/usr/sbin/xtables-nft-multi"},
		"nftables":  {"/usr/sbin/nft"},
		"iproute2":  {"/bin/ip", "/bin/ss", "/sbin/bridge", "/sbin/tc"},
		"ipvsadm":   {"/sbin/ipvsadm"},
		"ipset":     {"/usr/sbin/ipset"},
		"conntrack": {"/usr/sbin/conntrack"},
		"tcpdump":   {"/usr/bin/tcpdump"},
		// BusyBox's static wget crashes in glibc's resolver, which is loaded dynamically.
		"curl": {"/usr/bin/curl"},
		// BusyBox's shell prefers its own applets, such as ip, to programs on PATH.
		"dash": {"/bin/dash"},
	}
}

// xtablesNames lists the commands of the iptables multi-call binary.
func xtablesNames() []string {
	return []string{
		"iptables", "iptables-save", "iptables-restore", "ip6tables", "ip6tables-save", "ip6tables-restore",
	}
}

// Needs lists the Debian packages that building a disk requires.
func Needs() []machine.Need {
	needs := []machine.Need{{File: "mke2fs", Package: "e2fsprogs"}}
	for _, name := range slices.Sorted(maps.Keys(debian())) {
		needs = append(needs, machine.Need{File: debian()[name][0], Package: name})
	}
	return needs
}

// BootNeeds lists the Debian packages that building a disk and booting a guest from it require.
func BootNeeds() []machine.Need {
	return slices.Concat(guest.Packages(), []machine.Need{{File: "depmod", Package: "kmod"}}, Needs())
}

// Image returns the path of a Kubernetes node's root disk, and builds it if it is not cached.
func Image(ctx context.Context, tools *toolchain.Toolchain, kernel machine.Kernel, programs toolchain.Distribution) (string, error) {
	b := &builder{tools: tools, kernel: kernel, files: map[string]string{}}
	for dir, files := range map[string][]string{BinDir: programs.Node, CNIDir: programs.CNI} {
		for _, file := range files {
			b.files[file] = filepath.Join(dir, filepath.Base(file))
		}
	}
	return b.build(ctx)
}

// BaseImage is Image without Kubernetes, the container runtime and the CNI plugins.
func BaseImage(ctx context.Context, tools *toolchain.Toolchain, kernel machine.Kernel) (string, error) {
	return (&builder{tools: tools, kernel: kernel}).build(ctx)
}

func (b *builder) build(ctx context.Context) (string, error) {
	tools := b.tools
	key, err := b.cacheKey(ctx)
	if err != nil {
		return "", err
	}
	dir, err := tools.Cache.Fill(ctx, "rootfs/"+key, func(draft string) error {
		fmt.Fprintln(tools.Progress, "building the root disk")
		tree := filepath.Join(draft, "tree")
		if err := b.stage(ctx, tree); err != nil {
			return fmt.Errorf("building the root disk: %w", err)
		}
		if err := Disk(ctx, tree, filepath.Join(draft, "root.ext4")); err != nil {
			return err
		}
		return os.RemoveAll(tree)
	})
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "root.ext4"), nil
}

type builder struct {
	tools    *toolchain.Toolchain
	kernel   machine.Kernel
	userland machine.Userland
	// files maps paths on the host to paths on the disk.
	files map[string]string
}

// cacheKey installs the Debian packages and derives a key from the versions of all contents.
func (b *builder) cacheKey(ctx context.Context) (string, error) {
	if err := machine.Install(ctx, b.tools.Progress, Needs()...); err != nil {
		return "", err
	}
	versions, err := machine.PackageVersions(ctx, append(slices.Sorted(maps.Keys(debian())), "busybox-static")...)
	if err != nil {
		return "", err
	}
	return cache.Key(append(slices.Sorted(maps.Keys(b.files)), layout, b.kernel.Release, versions)...), nil
}

func (b *builder) stage(ctx context.Context, tree string) (err error) {
	if b.userland, err = machine.GuestUserland(ctx, b.tools.Cache, b.tools.Progress, Needs()...); err != nil {
		return err
	}
	if err := layOut(tree); err != nil {
		return err
	}
	for from, to := range b.files {
		if err := b.stageProgram(ctx, tree, from, to); err != nil {
			return err
		}
	}
	if err := b.stageDebian(ctx, tree); err != nil {
		return err
	}
	if err := b.stageBusybox(ctx, tree); err != nil {
		return err
	}
	return copyTree(b.kernel.Modules, filepath.Join(tree, "usr/lib/modules", b.kernel.Release), guest.KeepModule)
}

// layOut creates the directories, the merged-/usr links and the files in /etc.
func layOut(tree string) error {
	for _, dir := range []string{
		"usr/bin", "usr/sbin", "usr/lib", "usr/lib64", BinDir, CNIDir,
		"dev", "etc/cni/net.d", "etc/containerd", "lab", "mnt", "proc", "root", "run", "sys", "tmp", "var",
	} {
		if err := os.MkdirAll(filepath.Join(tree, dir), 0o755); err != nil {
			return err
		}
	}
	for _, name := range []string{"bin", "sbin", "lib", "lib64"} {
		if err := os.Symlink("usr/"+name, filepath.Join(tree, name)); err != nil {
			return err
		}
	}
	for name, content := range map[string]string{
		"passwd":        "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\ntcpdump:x:72:65534::/:/bin/false\n",
		"group":         "root:x:0:\nnogroup:x:65534:\n",
		"resolv.conf":   "",
		"nsswitch.conf": "hosts: files\n",
		// ipset looks protocols up by name. Without them kube-proxy's ipvs mode masquerades nothing.
		"protocols":  "icmp 1 ICMP\ntcp 6 TCP\nudp 17 UDP\nipv6-icmp 58 IPv6-ICMP\nsctp 132 SCTP\n",
		"os-release": "PRETTY_NAME=\"lvs-operator lab node\"\nID=debian\nVERSION_ID=12\n",
	} {
		if err := os.WriteFile(filepath.Join(tree, "etc", name), []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// stageProgram copies a program and its shared libraries.
func (b *builder) stageProgram(ctx context.Context, tree, from, to string) error {
	libraries, err := b.userland.Libraries(ctx, from)
	for _, library := range libraries {
		err = errors.Join(err, copyFile(b.userland.Path(library), filepath.Join(tree, library)))
	}
	return errors.Join(err, copyFile(b.userland.Path(from), filepath.Join(tree, to)))
}

func (b *builder) stageDebian(ctx context.Context, tree string) error {
	for _, programs := range debian() {
		for _, program := range programs {
			if err := b.stageProgram(ctx, tree, program, program); err != nil {
				return err
			}
		}
	}
	plugins, err := filepath.Glob(b.userland.Path("/usr/lib/*/xtables/*.so"))
	if err != nil {
		return err
	}
	for _, plugin := range plugins {
		if err := copyFile(plugin, filepath.Join(tree, strings.TrimPrefix(plugin, string(b.userland)))); err != nil {
			return err
		}
	}
	for _, name := range xtablesNames() {
		if err := os.Symlink("xtables-nft-multi", filepath.Join(tree, "usr/sbin", name)); err != nil {
			return err
		}
	}
	return nil
}

// stageBusybox links a BusyBox applet for every command that is still missing, including modprobe.
func (b *builder) stageBusybox(ctx context.Context, tree string) error {
	if err := copyFile(b.userland.Path("/bin/busybox"), filepath.Join(tree, "bin/busybox")); err != nil {
		return err
	}
	applets, err := machine.Run(ctx, "", "/bin/busybox", "--list-full")
	if err != nil {
		return fmt.Errorf("listing busybox's commands: %w", err)
	}
	if err := os.Symlink("dash", filepath.Join(tree, "bin/sh")); err != nil {
		return err
	}
	own := map[string]bool{}
	for _, programs := range debian() {
		for _, program := range programs {
			own[filepath.Base(program)] = true
		}
	}
	for applet := range strings.FieldsSeq(applets) {
		if own[filepath.Base(applet)] {
			continue // In another directory, the applet might come first on PATH.
		}
		err := os.Symlink("/bin/busybox", filepath.Join(tree, applet))
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

func copyTree(from, to string, keep func(path string, dir bool) bool) error {
	return filepath.WalkDir(from, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		within, err := filepath.Rel(from, file)
		if err != nil {
			return err
		}
		switch {
		case within != "." && !keep(filepath.ToSlash(within), entry.IsDir()):
			if entry.IsDir() {
				return fs.SkipDir
			}
		case entry.Type().IsRegular():
			return copyFile(file, filepath.Join(to, within))
		}
		return nil
	})
}

// copyFile follows symlinks, preserves the mode and creates the parent directory.
func copyFile(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
