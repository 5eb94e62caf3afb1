package rig

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// guestAgent is the package of the guest's first process.
	guestAgent = "./hack/lab/agent"
	// guestCPUs is 2 because with one CPU all hosts would stall while a program starts on one of them.
	guestCPUs = 2
	// bootTimeout is for one attempt. A boot takes less than 10 s on an idle machine.
	bootTimeout = 90 * time.Second
	// keepIngressHook keeps takeovers and flow caches from removing the guest's last hook. Linux would patch its
	// packet path, and a guest can panic if another emulated CPU runs that code at the same time.
	keepIngressHook = `nft 'table netdev rig { chain keep { type filter hook ingress device lo priority 0; }; }' &&
		tc qdisc add dev lo clsact || exit`
)

// Needs lists the Debian packages that a rig requires. Start installs them if it runs as root.
func Needs() []machine.Need { return rootfs.BootNeeds() }

// vm is the process that contains the hosts: QEMU, or the first process of a native rig.
type vm struct {
	cancel context.CancelFunc
	exited chan struct{}
	stderr bytes.Buffer
}

func (v *vm) stop() {
	v.cancel()
	<-v.exited
}

// boot prepares the guest's disks in dir, boots it and creates its bridges. forwards are the
// options that connect QEMU's user network to the loopback interface.
func boot(ctx context.Context, tools *toolchain.Toolchain, config Config, dir, forwards string) (*vm, error) {
	machineConfig, err := prepare(ctx, tools, config, dir)
	if err != nil {
		return nil, err
	}
	g := Guest{Dir: dir}
	machineConfig.Ports = g.agent().Ports()
	// restrict=on isolates the guest.
	netdev := "user,id=uplink,ipv6=off,restrict=on,net=10.99.0.0/24,host=10.99.0.2,dns=10.99.0.3" + forwards
	args := append(machineConfig.Arguments(), "-netdev", netdev, "-device", "virtio-net-pci,netdev=uplink,romfile=")
	// New namespaces must not inherit the guest's settings.
	script := network.BootScript() + "\nsysctl -qw net.core.devconf_inherit_init_net=2"
	script += "\nln -s " + node.ImagesDir + " " + network.BinDir + "\n"
	if machineConfig.CPUs > 1 && machineConfig.Accelerator != guest.KVM {
		script += keepIngressHook + "\n"
	}
	// On a busy machine an emulated timer can stop while the kernel boots, so a boot is tried twice.
	for attempt := 1; ; attempt++ {
		v, err := startQEMU(g, args)
		if err != nil {
			return nil, err
		}
		booting, cancel := context.WithTimeout(ctx, bootTimeout)
		_, err = g.Output(booting, "sh", "-c", script+relayScript)
		cancel()
		if err == nil {
			return v, nil
		}
		v.stop()
		if attempt == 2 || ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return nil, fmt.Errorf("booting the guest: %w\n%s%s", err, &v.stderr, g.Console())
		}
	}
}

func startQEMU(g Guest, args []string) (*vm, error) {
	qemu, err := machine.Program(machine.GuestArchitecture().Emulator().File)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(g.runningMarker(), nil, 0o600); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	v := &vm{cancel: cancel, exited: make(chan struct{})}
	cmd := exec.CommandContext(ctx, qemu, args...)
	// QEMU has its own process group so that Ctrl-C reaches only this process, which cleans up.
	cmd.Stderr, cmd.SysProcAttr = &v.stderr, &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.WaitDelay = time.Second
	go func() {
		defer close(v.exited)
		// Pdeathsig fires when the starting thread exits, so the thread must live as long as QEMU.
		runtime.LockOSThread()
		if err := cmd.Run(); err != nil && ctx.Err() == nil {
			fmt.Fprintln(&v.stderr, "QEMU:", err)
		}
		_ = os.Remove(g.runningMarker())
	}()
	return v, nil
}

// prepare builds the programs while it downloads the kernel and the Debian packages.
func prepare(ctx context.Context, tools *toolchain.Toolchain, config Config, dir string) (guest.Config, error) {
	c := guest.Config{
		CPUs: guestCPUs, MemoryMiB: cmp.Or(config.MemoryMiB, 2048),
		Initrd: filepath.Join(dir, "initrd"), Console: filepath.Join(dir, "console"),
	}
	var root, systemd, agent string
	var files map[string]string
	group, preparing := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		if err := machine.Install(preparing, tools.Progress, Needs()...); err != nil {
			return err
		}
		if c.Kernel, err = machine.ChosenKernel(preparing, config.Kernel, tools.Cache, tools.Progress); err != nil {
			return err
		}
		if c.Accelerator, err = guest.ChooseAccelerator(preparing, guest.Auto, tools.Cache, c.Kernel, tools.Progress); err != nil {
			return err
		}
		if root, err = rootfs.BaseImage(preparing, tools, c.Kernel); err != nil || !config.Systemd {
			return err
		}
		systemd, err = rootfs.SystemdImage(preparing, tools)
		return err
	})
	group.Go(func() (err error) {
		if agent, err = build(preparing, tools, tools.Root, guestAgent); err != nil {
			return err
		}
		files, err = buildPrograms(preparing, tools, config)
		return err
	})
	if err := group.Wait(); err != nil {
		return c, err
	}
	c.SkipIdleTime = config.VirtualTime
	if config.CountInstructions || c.SkipIdleTime {
		c.CountInstructions, c.Accelerator, c.CPUs = true, guest.Emulation, 1
	}
	if config.CoarseTimers && c.Accelerator != guest.KVM {
		c.Parameters = guest.CoarseTimers
	}
	if c.SkipIdleTime {
		// Ticks keep the clock of an idle guest from racing while it waits for the API server.
		c.Parameters += " nohz=off"
	}
	programs, err := packFiles(ctx, files, dir)
	if err != nil {
		return c, err
	}
	if c.Disks, err = openDisks(root, programs, systemd); err != nil {
		return c, err
	}
	return c, guest.WriteInitrd(c.Initrd, c.Kernel, agent, node.Boot{Hostname: "rig", Env: config.Env}, nil)
}

// openDisks ignores empty paths.
func openDisks(files ...string) (disks []guest.Disk, err error) {
	for _, file := range files {
		if file == "" {
			continue
		}
		disk, err := guest.OpenDisk(file)
		if err != nil {
			return nil, err
		}
		disks = append(disks, disk)
	}
	return disks, nil
}

// packFiles writes the disk that the guest sees at network.BinDir.
func packFiles(ctx context.Context, files map[string]string, dir string) (string, error) {
	tree, disk := filepath.Join(dir, "files"), filepath.Join(dir, "files.ext4")
	defer os.RemoveAll(tree)
	if err := copyFiles(ctx, files, tree); err != nil {
		return "", err
	}
	return disk, rootfs.Disk(ctx, tree, disk)
}
