package network

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

const namespaceDir = "/run/netns"

// Path returns the file of a host's network namespace.
func Path(host string) string { return filepath.Join(namespaceDir, host) }

// Do calls fn on a thread in a host's network namespace, or directly if host is empty. Goroutines
// that fn starts run outside the namespace.
func Do(host string, fn func() error) error {
	if host == "" {
		return fn()
	}
	runtime.LockOSThread()
	if err := enter(Path(host)); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("entering %s: %w", host, err)
	}
	// The thread is reused, because creating one per connection is expensive under emulation.
	defer func() {
		if err := enter("/proc/1/ns/net"); err != nil {
			panic(fmt.Errorf("leaving %s: %w", host, err))
		}
		runtime.UnlockOSThread()
	}()
	return fn()
}

func enter(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: path, Err: err}
	}
	defer unix.Close(fd)
	return unix.Setns(fd, unix.CLONE_NEWNET)
}

// DialFunc connects to a numeric address.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dial returns a function that connects from a host.
func Dial(host string) DialFunc { return DialFrom(host, nil) }

// DialFrom is Dial for TCP connections whose source ports come from nextPort. Ports below 12000
// do not collide with those of Dial.
func DialFrom(host string, nextPort func() int) DialFunc {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		dialer := net.Dialer{KeepAlive: -1}
		if nextPort != nil {
			dialer.LocalAddr = &net.TCPAddr{Port: nextPort()}
		}
		err = Do(host, func() (err error) {
			conn, err = dialer.DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}

// Listen opens an IPv4 TCP listener on a host.
func Listen(ctx context.Context, host, address string) (listener net.Listener, err error) {
	err = Do(host, func() (err error) {
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp4", address)
		return err
	})
	return listener, err
}
