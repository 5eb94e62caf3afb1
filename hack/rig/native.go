package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"

	"github.com/vishvananda/netns"
	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// nativeInit is the first process of a native rig, and runs in the rig's directory. Its root shares this machine's
// files, except for those that the rig writes. A network namespace behind eth0 replaces QEMU's user network.
// The kernel ends all of the rig's processes when this one exits, which it does at the end of its input.
const nativeInit = `set -e
mount --make-rprivate /
mkdir root
mount -t tmpfs tmpfs root
mount --make-unbindable root
mkdir root/proc root/run root/old root` + network.BinDir + `
cp -a /etc root/
for entry in /*; do
	if [ -L "$entry" ]; then
		cp -P "$entry" root/
	elif [ -d "$entry" ] && [ ! -e "root$entry" ]; then
		mkdir "root$entry"
		mount --rbind "$entry" "root$entry"
	fi
done
mount --bind files root` + network.BinDir + `
mount -t proc proc root/proc
cd root
mount --make-private .
pivot_root . old
umount -l /old
mkdir /run/rig
touch ` + uplinkNamespace + `
ip link set lo up
unshare --net=` + uplinkNamespace + ` sh -ec '
	ip link add uplink up type veth peer name eth0 netns 1
	ip address add ` + network.ControlPlane + `/24 dev uplink'
echo
cat`

const (
	uplinkNamespace = "/run/rig/uplink"
	// nativePath is the only variable of a native rig's programs, so that the caller's GOGC does not change their figures.
	nativePath = "PATH=/usr/sbin:/usr/bin:/sbin:/bin"
)

// bootNative creates the namespaces of a native rig and its bridges. forwards maps addresses in the rig to loopback ports.
func bootNative(ctx context.Context, tools *toolchain.Toolchain, config Config, g *Guest, forwards map[string]string) (*vm, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the native rig needs root, to create namespaces")
	}
	if err := machine.Install(ctx, tools.Progress, rootfs.Needs()...); err != nil {
		return nil, err
	}
	files, err := buildPrograms(ctx, tools, config)
	if err != nil {
		return nil, err
	}
	if err := copyFiles(ctx, files, filepath.Join(g.Dir, "files")); err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	v := &vm{cancel: cancel, exited: make(chan struct{})}
	if g.nativePID, err = v.startInit(running, g.Dir); err != nil {
		cancel()
		return nil, err
	}
	_, err = g.Output(ctx, "sh", "-c", network.BootScript())
	for address, port := range forwards {
		err = errors.Join(err, g.forward(running, address, port))
	}
	return v, err
}

// startInit runs nativeInit until ctx ends, and returns its PID once it has finished its setup.
func (v *vm) startInit(ctx context.Context, dir string) (int, error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", nativeInit)
	cmd.Dir = dir
	cmd.Env = []string{nativePath}
	cmd.Stderr = &v.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID}
	_, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		return 0, fmt.Errorf("creating the rig's namespaces: %w", err)
	}
	if _, err := output.Read(make([]byte, 1)); err != nil {
		return 0, fmt.Errorf("preparing the rig's namespaces: %w: %s", cmd.Wait(), &v.stderr)
	}
	go func() {
		defer close(v.exited)
		_ = cmd.Wait() // It ends by a signal.
	}()
	return cmd.Process.Pid, nil
}

// forward relays the connections to an address in the rig to a loopback port of this machine, until ctx ends.
func (g Guest) forward(ctx context.Context, address, port string) error {
	var listener net.Listener
	var opening errgroup.Group
	opening.Go(func() error {
		runtime.LockOSThread() // The thread ends with the goroutine.
		namespace, err := netns.GetFromPath(fmt.Sprintf("/proc/%d/root%s", g.nativePID, uplinkNamespace))
		if err != nil {
			return err
		}
		defer namespace.Close()
		if err := netns.Set(namespace); err != nil {
			return err
		}
		listener, err = net.Listen("tcp4", address)
		return err
	})
	if err := opening.Wait(); err != nil {
		return fmt.Errorf("listening on %s in the rig: %w", address, err)
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go relay(conn, port)
		}
	}()
	return nil
}

func relay(client net.Conn, port string) {
	defer client.Close()
	server, err := net.Dial("tcp4", "127.0.0.1:"+port)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}

func (g Guest) execNative(ctx context.Context, streams wire.Streams, command []string) (int, error) {
	enter := []string{"--target", strconv.Itoa(g.nativePID), "--mount", "--net", "--pid", "--"}
	cmd := exec.CommandContext(ctx, "nsenter", append(enter, command...)...)
	cmd.Env = []string{nativePath}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = streams.Stdin, streams.Stdout, streams.Stderr
	err := cmd.Run()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}
