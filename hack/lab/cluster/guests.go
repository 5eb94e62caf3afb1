package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// Timeouts of the first and the second attempt to boot a guest. Its agent normally answers after 10
// s.
const firstBootTimeout, bootTimeout = 90 * time.Second, 3 * time.Minute

// guestFiles records the artifacts that a lab was created from, so that a rebooted node is the same
// even if the checkout has changed.
type guestFiles struct {
	Kernel      machine.Kernel    `json:"kernel"`
	Root        string            `json:"root"`
	Accelerator guest.Accelerator `json:"accelerator"`
	// Kube is the directory of the control plane's binaries.
	Kube string `json:"kube"`
	// ContainerdMajor is that of toolchain.Distribution.
	ContainerdMajor int `json:"containerdMajor"`
}

func (l *Lab) readGuestFiles() (guestFiles, error) {
	var files guestFiles
	content, err := os.ReadFile(l.path("guest.json"))
	if err == nil {
		err = json.Unmarshal(content, &files)
	}
	if err != nil {
		return guestFiles{}, fmt.Errorf("reading the lab's guest configuration: %w", err)
	}
	return files, nil
}

func nodeProcess(name string) string { return "node-" + name }

func (l *Lab) nodePath(name, file string) string { return l.path("nodes", name, file) }

// controlSocket returns the path of a node's QMP socket.
func (l *Lab) controlSocket(name string) string { return l.nodePath(name, "qmp.sock") }

// writeInitrd writes a node's initramfs, which contains its individual configuration.
func (l *Lab) writeInitrd(n Node, files guestFiles, creds *credentials) error {
	if err := os.MkdirAll(l.path("nodes", n.Name), 0o755); err != nil {
		return fmt.Errorf("preparing %s: %w", n.Name, err)
	}
	overlay, err := l.overlay(n, creds)
	if err == nil {
		overlay["/etc/containerd/config.toml"] = []byte(containerdConfigs[files.ContainerdMajor])
		boot := l.boot(n)
		if l.config.Kubeadm {
			leaveToKubeadm(&boot, overlay)
		}
		err = guest.WriteInitrd(l.nodePath(n.Name, "initrd"), files.Kernel, l.path("bin", "agent"), boot, overlay)
	}
	if err != nil {
		return fmt.Errorf("preparing %s: %w", n.Name, err)
	}
	return nil
}

// workerNice is the nice value of the workers' QEMU processes. Directors and the API server have
// deadlines, which starting pods would make them miss. At 5, a worker on two busy cores cannot
// answer requests and its kubelet starves.
const workerNice = 2

// bootNode starts a node's guest and does not wait for it.
func (l *Lab) bootNode(n Node, files guestFiles) error {
	qemu, err := machine.Program("qemu-system-x86_64")
	if err != nil {
		return fmt.Errorf("booting %s: %w", n.Name, err)
	}
	var disks []guest.Disk
	for _, file := range []string{files.Root, l.imagesDisk()} {
		disk, err := guest.OpenDisk(file)
		if err != nil {
			return fmt.Errorf("booting %s: %w", n.Name, err)
		}
		disks = append(disks, disk)
	}
	config := guest.Config{
		Kernel: files.Kernel, Initrd: l.nodePath(n.Name, "initrd"), Accelerator: files.Accelerator,
		MemoryMiB: l.config.MemoryMiB, Console: l.path("logs", n.Name+".console"),
		Disks: disks, Control: l.controlSocket(n.Name),
		NICs: []guest.NIC{
			{Tap: n.lanTap(), MAC: n.LANMAC()},
			{Tap: n.managementTap(), MAC: n.managementMAC()},
		},
	}
	if files.Accelerator != guest.KVM {
		config.Parameters = guest.CoarseTimers
	}
	config.Parameters += " " + l.config.KernelParameters[n.Name]
	nice := 0
	if !n.Director {
		// One emulated CPU is not enough for the pods and the node's own services.
		config.CPUs = 2
		nice = workerNice
	}
	config.Ports = l.agent(n.Name).Ports()
	return l.launch(program{
		name: nodeProcess(n.Name), host: Control, args: append([]string{qemu}, config.Arguments()...), nice: nice,
		env: l.config.Slowdown.Environment(),
	})
}

// awaitNode waits until a node's agent answers or its guest exits. On a busy host an emulated timer
// can stop during boot, so an unresponsive node is rebooted once.
func (l *Lab) awaitNode(ctx context.Context, n Node) error {
	err := l.awaitAgent(ctx, n.Name, firstBootTimeout)
	if _, running := l.recorded(nodeProcess(n.Name)); err == nil || !running || ctx.Err() != nil {
		return err
	}
	files, err := l.readGuestFiles()
	if err == nil {
		err = l.stopProgram(ctx, nodeProcess(n.Name))
	}
	if err == nil {
		err = l.bootNode(n, files)
	}
	if err != nil {
		return fmt.Errorf("rebooting %s: %w", n.Name, err)
	}
	return l.awaitAgent(ctx, n.Name, bootTimeout)
}

func (l *Lab) awaitAgent(ctx context.Context, name string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	code, err := l.Exec(ctx, name, []string{"true"}, wire.Streams{})
	if err != nil || code != 0 {
		return fmt.Errorf("waiting for %s to boot: exit %d: %w; see %s", name, code, err, l.path("logs", name+".console"))
	}
	return nil
}

// Kill cuts a node's power without a shutdown. It does nothing if the node is off.
func (l *Lab) Kill(ctx context.Context, name string) error {
	if _, found := l.config.findNode(name); !found {
		return l.unknownNameError(name, "a node")
	}
	return l.withLock(ctx, func() error { return l.stopProgram(ctx, nodeProcess(name)) })
}

// Start boots a node with a fresh file system and waits for its agent, or starts a host's
// responder. It does nothing if either is already running.
func (l *Lab) Start(ctx context.Context, name string) error {
	if host, found := findHost(name); found {
		if !host.Responder {
			return fmt.Errorf("%s has no responder to start; only %s and %s have one", name, RS1, RS2)
		}
		return l.withLock(ctx, func() error { return l.startResponder(host) })
	}
	n, found := l.config.findNode(name)
	if !found {
		return l.unknownNameError(name, "a node or a host")
	}
	return l.withLock(ctx, func() error {
		if _, running := l.recorded(nodeProcess(name)); running {
			return nil
		}
		files, err := l.readGuestFiles()
		if err != nil {
			return fmt.Errorf("booting %s: %w", name, err)
		}
		if err := l.packImages(ctx); err != nil {
			return err
		}
		if err := l.bootNode(n, files); err != nil {
			return err
		}
		return l.awaitNode(ctx, n)
	})
}

// Stop kills a host's responder. The host stays up and refuses connections.
func (l *Lab) Stop(ctx context.Context, name string) error {
	if host, found := findHost(name); !found || !host.Responder {
		return fmt.Errorf("%s has no responder to stop; only %s and %s have one", name, RS1, RS2)
	}
	return l.withLock(ctx, func() error { return l.stopProgram(ctx, responderProcess(name)) })
}

func responderProcess(host string) string { return "responder-" + host }

func (l *Lab) startResponder(host Host) error {
	if _, running := l.recorded(responderProcess(host.Name)); running {
		return nil
	}
	return l.launch(program{
		name: responderProcess(host.Name), host: host.Name,
		args: []string{l.path("bin", "responder"), "--name", host.Name},
	})
}

// withLock runs an operation while holding the lab's lock.
func (l *Lab) withLock(ctx context.Context, operation func() error) error {
	release, err := locks().Lock(ctx, l.config.Name)
	if err != nil {
		return err
	}
	defer release()
	if _, err := readState(l.config.Name); err != nil {
		return err
	}
	return operation()
}

func (l *Lab) unknownNameError(name, what string) error {
	return fmt.Errorf("%q is not %s; the lab has %s", name, what, l.config.memberNames())
}

// selectNodes returns the named nodes, or all nodes if names is empty.
func (l *Lab) selectNodes(names []string) ([]Node, error) {
	all := l.config.Nodes()
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		if !slices.ContainsFunc(all, func(n Node) bool { return n.Name == name }) {
			return nil, l.unknownNameError(strings.TrimSpace(name), "a node")
		}
	}
	return slices.DeleteFunc(all, func(n Node) bool { return !slices.Contains(names, n.Name) }), nil
}
