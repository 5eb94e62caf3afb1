package kerneltest

import (
	"context"
	"errors"
	"net/netip"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Fault is the failure to inject into a call.
type Fault uint8

// The faults.
const (
	// None lets the call through.
	None Fault = iota
	// Fail returns an error without making the call.
	Fail
	// LoseReply makes the call but returns an error.
	LoseReply
	// Hang blocks until the context ends, without making the call.
	Hang
)

// Call is one call of a Kernel's method.
type Call struct {
	// Method is "Prepare", "Restore", "Keys", "Observe", "Apply" or "Digests".
	Method string
	// Key is set for Observe and Apply, and Op for Apply.
	Key netstate.Key
	Op  netstate.Op
}

// Faulty injects failures into the calls of a Kernel.
type Faulty struct {
	Kernel Kernel
	// Err is the error that failing calls return.
	Err error

	mu     sync.Mutex
	decide func(Call) Fault
	calls  []Call
}

// NewFaulty wraps k. No call fails until Script is called.
func NewFaulty(k Kernel, err error) *Faulty {
	return &Faulty{Kernel: k, Err: err}
}

// Script sets the function that selects each call's fault; nil selects None. It is never called
// concurrently.
func (f *Faulty) Script(decide func(Call) Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decide = decide
}

// Calls returns all calls so far, including failed ones.
func (f *Faulty) Calls() []Call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]Call(nil), f.calls...)
}

// fault records a call and selects its fault.
func (f *Faulty) fault(c Call) Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, c)
	if f.decide == nil {
		return None
	}
	return f.decide(c)
}

// inject runs do subject to the call's fault.
func inject[T any](ctx context.Context, f *Faulty, c Call, do func() (T, error)) (T, error) {
	var zero T
	switch f.fault(c) {
	case Fail:
		return zero, f.Err
	case LoseReply:
		if _, err := do(); err != nil {
			return zero, err
		}
		return zero, f.Err
	case Hang:
		<-ctx.Done()
		return zero, ctx.Err()
	default:
		return do()
	}
}

// Prepare implements Kernel.
func (f *Faulty) Prepare(ctx context.Context, node netstate.Node) error {
	_, err := inject(ctx, f, Call{Method: "Prepare"}, func() (struct{}, error) {
		return struct{}{}, f.Kernel.Prepare(ctx, node)
	})
	return err
}

// Restore implements Kernel.
func (f *Faulty) Restore(ctx context.Context) error {
	_, err := inject(ctx, f, Call{Method: "Restore"}, func() (struct{}, error) {
		return struct{}{}, f.Kernel.Restore(ctx)
	})
	return err
}

// Keys implements Kernel.
func (f *Faulty) Keys(ctx context.Context) ([]netstate.Key, error) {
	return inject(ctx, f, Call{Method: "Keys"}, func() ([]netstate.Key, error) { return f.Kernel.Keys(ctx) })
}

// Observe implements Kernel.
func (f *Faulty) Observe(ctx context.Context, key netstate.Key) (netstate.Observation, error) {
	return inject(ctx, f, Call{Method: "Observe", Key: key}, func() (netstate.Observation, error) {
		return f.Kernel.Observe(ctx, key)
	})
}

// ObserveAll treats each key as a separate "Observe" call.
func (f *Faulty) ObserveAll(ctx context.Context, keys []netstate.Key) ([]netstate.Observation, []error) {
	all, errs := make([]netstate.Observation, len(keys)), make([]error, len(keys))
	for i, key := range keys {
		all[i], errs[i] = f.Observe(ctx, key)
	}
	return all, errs
}

// ApplyAll treats each operation as a separate "Apply" call. It skips the rest after a lost reply.
func (f *Faulty) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	errs := make([]error, len(ops))
	for i, op := range ops {
		errs[i] = ctx.Err()
		if errs[i] != nil {
			continue
		}
		if i > 0 && errors.Is(errs[i-1], netns.ErrLostReply) {
			errs[i] = errs[i-1]
			continue
		}
		_, errs[i] = inject(ctx, f, Call{Method: "Apply", Key: op.Key(), Op: op}, func() (struct{}, error) {
			return struct{}{}, f.Kernel.ApplyAll(ctx, []netstate.Op{op})[0]
		})
	}
	return errs
}

// Intact never fails and is not recorded, because callers poll it.
func (f *Faulty) Intact(ctx context.Context, k netstate.ServiceKey) (bool, error) {
	return f.Kernel.Intact(ctx, k)
}

// LacksScheduler implements Kernel, without faults.
func (f *Faulty) LacksScheduler(ctx context.Context, name string) bool {
	return f.Kernel.LacksScheduler(ctx, name)
}

// DigestOf implements Kernel.
func (f *Faulty) DigestOf(key netstate.Key, state netstate.State) (uint64, bool) {
	return f.Kernel.DigestOf(key, state)
}

// Digests implements Kernel.
func (f *Faulty) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	return inject(ctx, f, Call{Method: "Digests"}, func() (map[netstate.Key]uint64, error) { return f.Kernel.Digests(ctx) })
}

// SetTranslation implements Kernel, without faults.
func (f *Faulty) SetTranslation(ctx context.Context, t netstate.Translation) error {
	return f.Kernel.SetTranslation(ctx, t)
}

// CheckForwarding implements Kernel, without faults.
func (f *Faulty) CheckForwarding(ctx context.Context, server netip.Addr) error {
	return f.Kernel.CheckForwarding(ctx, server)
}
