// Package netns opens a network namespace for the other packages of internal/kernel. It runs code
// inside the namespace and provides netlink sockets with timeouts. Start with Open.
package netns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	libnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Options select a network namespace. The zero value selects the caller's own.
type Options struct {
	// NetNS is the path of a network namespace, such as /run/netns/NAME or /proc/PID/ns/net.
	NetNS string
	// Sysctls is the directory that contains ipv4/ and ipv6/. A container's own /proc/sys is
	// read-only, so a container uses a mount of the host's.
	Sysctls string
	// StateDir holds the undo record. It must outlive the process but not a reboot.
	StateDir string
	// Timeout limits each netlink request, whatever the context allows. The default is generous
	// because a request may make the kernel load a module.
	Timeout time.Duration
}

// Defaults for Options.
const (
	DefaultSysctls  = "/proc/sys/net"
	DefaultStateDir = "/run/lvs-operator"
	DefaultTimeout  = 10 * time.Second
)

// Namespace is an open network namespace. It is safe for concurrent use.
type Namespace struct {
	// Options have their defaults filled in.
	Options
	// Route is the general rtnetlink handle. A handle serializes its requests, so route lookups use
	// Lookups and dumps of tables with an entry per VIP use Dumps. Neither delays a change.
	Route, Lookups, Dumps *netlink.Handle

	// handle is libnetns.None() for the caller's own namespace. Entering even that one needs
	// CAP_SYS_ADMIN, which a director does not have.
	handle libnetns.NsHandle
	// closeOnce keeps a second Close from closing a descriptor whose number has been reused.
	closeOnce sync.Once
}

// Open opens a namespace without changing it.
func Open(opts Options) (_ *Namespace, err error) {
	opts.Sysctls = cmp.Or(opts.Sysctls, DefaultSysctls)
	opts.StateDir = cmp.Or(opts.StateDir, DefaultStateDir)
	if opts.Timeout <= 0 {
		opts.Timeout = DefaultTimeout
	}
	n := &Namespace{Options: opts, handle: libnetns.None()}
	if opts.NetNS != "" {
		if n.handle, err = libnetns.GetFromPath(opts.NetNS); err != nil {
			return nil, fmt.Errorf("opening network namespace %s: %w", opts.NetNS, err)
		}
	}
	for _, handle := range []**netlink.Handle{&n.Route, &n.Lookups, &n.Dumps} {
		if *handle, err = n.NewHandle(unix.NETLINK_ROUTE); err != nil {
			return nil, errors.Join(err, n.Close())
		}
	}
	return n, nil
}

// Close releases the sockets and the namespace. Kernel state is not affected. Later calls do nothing.
func (n *Namespace) Close() (err error) {
	n.closeOnce.Do(func() { err = n.release() })
	return err
}

func (n *Namespace) release() error {
	for _, handle := range []*netlink.Handle{n.Route, n.Lookups, n.Dumps} {
		if handle != nil {
			handle.Close()
		}
	}
	if n.NetNS == "" {
		return nil
	}
	// NsHandle.Close would reset the handle, and late callers would then use the wrong namespace.
	if err := unix.Close(int(n.handle)); err != nil {
		return fmt.Errorf("closing the network namespace: %w", err)
	}
	return nil
}

// Handle returns the namespace in the form that vishvananda/netlink takes.
func (n *Namespace) Handle() libnetns.NsHandle { return n.handle }

// Path returns a path to the open namespace, or "" for the caller's own.
func (n *Namespace) Path() string {
	if n.NetNS == "" {
		return ""
	}
	return fmt.Sprintf("/proc/self/fd/%d", int(n.handle))
}

// FD returns the file descriptor of the namespace, or 0 for the caller's own.
func (n *Namespace) FD() int {
	if n.NetNS == "" {
		return 0
	}
	return int(n.handle)
}

// Run calls fn inside the namespace. Files that fn opens under /proc/sys/net belong to it, because
// the kernel resolves them by the calling thread.
func (n *Namespace) Run(ctx context.Context, fn func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if n.NetNS == "" {
		return fn()
	}
	result := make(chan error, 1)
	go func() { result <- n.enter(fn) }()
	return <-result
}

// enter calls fn inside the namespace. It leaves the thread locked, so the thread exits with the
// goroutine and no other code ever runs on it.
func (n *Namespace) enter(fn func() error) error {
	runtime.LockOSThread()
	if unix.Gettid() == unix.Getpid() {
		// The main thread never exits, and would keep the namespace alive. Holding it here forces
		// the new goroutine onto another thread.
		defer runtime.UnlockOSThread()
		result := make(chan error, 1)
		go func() { result <- n.enter(fn) }()
		return <-result
	}
	if err := unix.Setns(int(n.handle), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("entering the network namespace: %w", err)
	}
	return fn()
}
