package ipvs

import (
	"context"
	"errors"
	"fmt"
	"time"

	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// familyName is the generic netlink family of IPVS (linux/ip_vs.h).
const familyName = "IPVS"

var (
	// ErrNoIPVS means that the kernel has no IPVS and cannot load ip_vs. The next call tries again.
	ErrNoIPVS = errors.New("the kernel has no IPVS")
	// errStale means that ip_vs was reloaded. moby/ipvs looks up the family ID once per process, so
	// only a restart helps.
	errStale  = errors.New("ip_vs was reloaded after this process first used it")
	errClosed = errors.New("the client is closed")
)

// handle is the subset of *libipvs.Handle that this package uses.
type handle interface {
	NewService(*libipvs.Service) error
	UpdateService(*libipvs.Service) error
	DelService(*libipvs.Service) error
	GetService(*libipvs.Service) (*libipvs.Service, error)
	GetServices() ([]*libipvs.Service, error)
	IsServicePresent(*libipvs.Service) bool
	NewDestination(*libipvs.Service, *libipvs.Destination) error
	UpdateDestination(*libipvs.Service, *libipvs.Destination) error
	DelDestination(*libipvs.Service, *libipvs.Destination) error
	GetDestinations(*libipvs.Service) ([]*libipvs.Destination, error)
	GetConfig() (*libipvs.Config, error)
	SetConfig(*libipvs.Config) error
	Close()
}

// connection works around three problems of moby/ipvs:
//   - It looks up the netlink family once per process, and silently does nothing if that fails. So
//     the family is checked here first, on every call until it exists.
//   - Concurrent calls on one handle block forever. So calls are serialized.
//   - It waits forever for a lost reply. So a timeout closes the handle, and the next call opens a
//     new one.
type connection struct {
	timeout time.Duration
	// lookUp returns the family ID, or ErrNoIPVS.
	lookUp func() (uint16, error)
	open   func() (handle, error)

	// lock is a mutex that callers can wait for with a context. It guards the fields below.
	lock   chan struct{}
	handle handle
	family uint16
	closed bool
}

func newConnection(ns *netns.Namespace) *connection {
	return &connection{
		timeout: ns.Timeout,
		lookUp:  func() (uint16, error) { return lookUpFamily(ns) },
		open: func() (handle, error) {
			h, err := libipvs.New(ns.Path())
			if err != nil {
				return nil, fmt.Errorf("opening IPVS: %w", err)
			}
			return h, nil
		},
		lock: make(chan struct{}, 1),
	}
}

// lookUpFamily queries the family ID, which makes the kernel load ip_vs.
func lookUpFamily(ns *netns.Namespace) (uint16, error) {
	h, err := ns.NewHandle(unix.NETLINK_GENERIC)
	if err != nil {
		return 0, err
	}
	defer h.Close()
	family, err := h.GenlFamilyGet(familyName)
	if errors.Is(err, unix.ENOENT) {
		return 0, ErrNoIPVS
	}
	if err != nil {
		return 0, fmt.Errorf("looking up the netlink family %s: %w", familyName, err)
	}
	return family.ID, nil
}

// call runs fn with exclusive use of the handle, limited by the timeout and ctx. After
// netns.ErrLostReply fn may still be running, so it must not write to the caller's variables.
func call[T any](ctx context.Context, c *connection, fn func(handle) (T, error)) (T, error) {
	var zero T
	if err := ctx.Err(); err != nil {
		return zero, err
	}
	select {
	case c.lock <- struct{}{}:
	case <-ctx.Done():
		return zero, ctx.Err()
	}
	defer func() { <-c.lock }()

	if err := c.ensureOpen(ctx); err != nil {
		return zero, err
	}
	value, err := await(ctx, c.timeout, c.handle, fn)
	if errors.Is(err, netns.ErrLostReply) {
		c.handle.Close()
		c.handle = nil
		return zero, err
	}
	if errors.Is(err, unix.ENOENT) {
		// The kernel also returns ENOENT if the family no longer exists.
		if familyErr := c.recheck(); familyErr != nil {
			return zero, familyErr
		}
	}
	return value, err
}

// await runs fn with a timeout. After netns.ErrLostReply fn may block until h is closed.
func await[T any](ctx context.Context, limit time.Duration, h handle, fn func(handle) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, netns.ErrLostReply)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := fn(h)
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		if cause := context.Cause(ctx); !errors.Is(cause, netns.ErrLostReply) {
			return zero, fmt.Errorf("%w: %w", netns.ErrLostReply, cause)
		}
		return zero, netns.ErrLostReply
	}
}

// do is call for functions that return only an error.
func (c *connection) do(ctx context.Context, fn func(handle) error) error {
	_, err := call(ctx, c, func(h handle) (struct{}, error) { return struct{}{}, fn(h) })
	return err
}

// present returns nil if the kernel has IPVS. The caller must not hold the lock.
func (c *connection) present(ctx context.Context) error {
	return c.do(ctx, func(handle) error { return nil })
}

func (c *connection) ensureOpen(ctx context.Context) error {
	if c.closed {
		return errClosed
	}
	if c.handle != nil {
		return nil
	}
	family, err := c.lookUp()
	if err != nil {
		return err
	}
	// No timeout applies here. The library's first family lookup holds a process-wide lock, so only
	// a restart recovers from a lost reply.
	h, err := c.open()
	if err != nil {
		return err
	}
	if _, err := await(ctx, c.timeout, h, checkHandle); err != nil {
		h.Close()
		return err
	}
	c.handle, c.family = h, family
	return nil
}

// checkHandle verifies the family ID that moby/ipvs has cached. Without an ID every call succeeds,
// so an impossible service appears to exist. With an outdated ID every call returns ENOENT.
func checkHandle(h handle) (*libipvs.Config, error) {
	if h.IsServicePresent(&libipvs.Service{AddressFamily: unix.AF_INET, Protocol: unix.IPPROTO_TCP, Address: make([]byte, 4)}) {
		return nil, errStale
	}
	config, err := h.GetConfig()
	if errors.Is(err, unix.ENOENT) {
		return nil, errStale
	}
	if errors.Is(err, unix.EPERM) {
		return nil, fmt.Errorf("using IPVS, which requires NET_ADMIN in the initial user namespace: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the IPVS timeouts: %w", err)
	}
	return config, nil
}

// recheck returns an error, and closes the handle, if the family has disappeared or changed its ID.
func (c *connection) recheck() error {
	family, err := c.lookUp()
	if err == nil && family == c.family {
		return nil
	}
	c.handle.Close()
	c.handle = nil
	if err == nil {
		return errStale
	}
	return err
}

func (c *connection) close() {
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	if c.handle != nil {
		c.handle.Close()
		c.handle = nil
	}
	c.closed = true
}
