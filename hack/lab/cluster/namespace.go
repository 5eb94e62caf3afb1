package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// namespaceDir is where ip netns keeps named network namespaces.
const namespaceDir = "/run/netns"

// inNamespace calls fn on a thread in the named network namespace. The thread is discarded
// afterward, so that no other goroutine runs in the namespace. Goroutines that fn starts run
// outside it.
func inNamespace(name string, fn func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		result <- enterAndCall(name, fn)
	}()
	return <-result
}

func enterAndCall(name string, fn func() error) error {
	file, err := os.Open(filepath.Join(namespaceDir, name))
	if err != nil {
		return fmt.Errorf("entering namespace %s: %w", name, err)
	}
	err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET)
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("entering namespace %s: %w", name, err)
	}
	return fn()
}

// dialIn connects from a namespace to a numeric address. A nonzero port is used as the source port.
func dialIn(ctx context.Context, name, network, address string, port int) (net.Conn, error) {
	var conn net.Conn
	err := inNamespace(name, func() (err error) {
		var dialer net.Dialer
		if port != 0 {
			dialer.LocalAddr = &net.TCPAddr{Port: port}
		}
		conn, err = dialer.DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

func namespaceExists(name string) bool {
	_, err := os.Lstat(filepath.Join(namespaceDir, name))
	return err == nil
}

// namespacePIDs lists the processes in a namespace, except this one. It returns none for the host's
// own namespace, or for a file that is not a namespace.
func namespacePIDs(name string) ([]int, error) {
	want, err := os.Stat(filepath.Join(namespaceDir, name))
	if err != nil {
		return nil, fmt.Errorf("inspecting namespace %s: %w", name, err)
	}
	for _, own := range []string{"/proc/self/ns/net", "/proc/1/ns/net"} {
		if info, err := os.Stat(own); err == nil && os.SameFile(info, want) {
			return nil, nil
		}
	}
	links, err := filepath.Glob("/proc/[0-9]*/ns/net")
	if err != nil {
		return nil, fmt.Errorf("listing processes: %w", err)
	}
	var found []int
	for _, link := range links {
		info, err := os.Stat(link)
		if err != nil || !os.SameFile(info, want) {
			continue // The process has exited or is in another namespace.
		}
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(link))))
		if err == nil && pid != os.Getpid() {
			found = append(found, pid)
		}
	}
	return found, nil
}

// deleteNamespace kills the processes in a namespace, and deletes it with all its links. A missing
// namespace is not an error.
func deleteNamespace(ctx context.Context, name string) error {
	if !namespaceExists(name) {
		return nil
	}
	pids, err := namespacePIDs(name)
	if err != nil {
		return err
	}
	for _, pid := range pids {
		// The start time guards against PID reuse.
		process, err := identify(pid)
		if err == nil {
			err = process.kill(ctx)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("clearing namespace %s: %w", name, err)
		}
	}
	if _, err := machine.Run(ctx, "", "ip", "netns", "delete", name); err != nil {
		return fmt.Errorf("removing namespace %s: %w", name, err)
	}
	return nil
}
