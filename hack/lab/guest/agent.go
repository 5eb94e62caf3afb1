package guest

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

const (
	// portRetryInterval is how often Exec retries while all ports are busy or the guest boots.
	portRetryInterval = 100 * time.Millisecond
	// handshakeTimeout ends a call on a port that is stuck inside an earlier caller's frame.
	handshakeTimeout = 5 * time.Second
)

// CoarseTimers are kernel parameters that make an emulated guest cheaper to run. Every timer is a
// call into QEMU and Go programs sleep for microseconds, so timers share the 4 ms tick. QEMU
// translates code once per address, so libraries stay at one address. The other parameters save
// work in each system call.
const CoarseTimers = "highres=off norandmaps randomize_kstack_offset=off hardened_usercopy=off psi=0 audit=0 " +
	"preempt=none cgroup.memory=nokmem,nosocket"

// WriteInitrd writes an initramfs that starts the program hack/lab/agent, found at the path agent.
// The overlay maps paths in the guest to their content.
func WriteInitrd(file string, kernel machine.Kernel, agent string, boot node.Boot, overlay map[string][]byte) error {
	encoded, err := json.Marshal(boot)
	if err != nil {
		return err
	}
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	archive := NewArchive(out)
	archive.File(agent, "/init")
	disks := []string{"virtio_pci", "virtio_pmem", "nd_pmem"}
	if kernel.Architecture == machine.ARM64 {
		disks = []string{"virtio_pci", "virtio_blk"}
	}
	archive.BootModules(kernel, append(disks, "virtio_net", "virtio_console", "virtio_rng", "overlay")...)
	archive.Bytes(encoded, node.BootFile, 0o600)
	archive.Dir(node.Overlay)
	for name, content := range overlay {
		archive.Bytes(content, node.Overlay+name, 0o644)
	}
	return errors.Join(archive.Close(), out.Close())
}

// Agent runs commands in a guest over virtio-serial ports, which work whatever the state of the
// guest's network. Several processes may use one guest at the same time.
type Agent struct {
	// Dir holds the ports' sockets.
	Dir string
	// Running reports whether QEMU is running.
	Running func() bool
}

// Ports returns the ports for the guest's Config.
func (a Agent) Ports() []Port {
	var ports []Port
	for i := range node.Ports {
		ports = append(ports, Port{Name: node.PortName(i), Backend: "socket,path=" + a.socket(i) + ",server=on,wait=off"})
	}
	return ports
}

func (a Agent) socket(port int) string { return filepath.Join(a.Dir, node.PortName(port)+".sock") }

// Exec runs a command and returns its exit code, or -1 and an error if it could not be run. It
// waits for a guest that is booting and for a free port. Canceling ctx kills the command.
func (a Agent) Exec(ctx context.Context, args []string, streams wire.Streams) (int, error) {
	tick := time.NewTicker(portRetryInterval)
	defer tick.Stop()
	for a.Running() {
		for port := range node.Ports {
			lock, err := os.OpenFile(a.socket(port)+".lock", os.O_CREATE|os.O_RDWR, 0o600)
			if err != nil {
				return -1, err
			}
			if session := a.dial(ctx, port, lock); session != nil {
				defer lock.Close()
				return session.Run(ctx, args, streams)
			}
			lock.Close()
		}
		select {
		case <-ctx.Done():
			return -1, ctx.Err()
		case <-tick.C:
		}
	}
	return -1, errors.New("the guest is powered off")
}

// dial returns nil if another caller holds the port or the agent does not answer yet.
func (a Agent) dial(ctx context.Context, port int, lock *os.File) *wire.Session {
	if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", a.socket(port))
	if err != nil {
		return nil
	}
	session, err := wire.Dial(ctx, conn)
	if err != nil {
		return nil
	}
	return session
}
