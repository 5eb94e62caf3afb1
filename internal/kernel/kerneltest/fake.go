package kerneltest

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Fake is an in-memory Kernel. It is safe for concurrent use.
type Fake struct {
	mu          sync.Mutex
	links       map[string]bool
	schedulers  map[string]bool
	ipvs        bool
	node        *netstate.Node // as prepared
	state       netstate.State
	connections map[netstate.DestinationKey]netstate.Connections
	order       map[netstate.ServiceKey][]netstate.DestinationKey
	applied     []netstate.Op
	egress      []netstate.EgressReturn
	reschedules bool
}

// NewFake returns a kernel with IPVS, all schedulers except twos, eth0 and the given interfaces.
func NewFake(interfaces ...string) *Fake {
	f := &Fake{
		links:       map[string]bool{ContractNode.Interface: true},
		schedulers:  map[string]bool{},
		ipvs:        true,
		state:       netstate.New(),
		connections: map[netstate.DestinationKey]netstate.Connections{},
		order:       map[netstate.ServiceKey][]netstate.DestinationKey{},
	}
	for _, name := range interfaces {
		f.links[name] = true
	}
	for _, name := range []string{
		"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "dh", "mh", "sed", "nq", "fo", "ovf",
	} {
		f.schedulers[name] = true
	}
	return f
}

// Presence is whether a Fake has a feature.
type Presence uint8

// The values of Presence.
const (
	Absent Presence = iota
	Present
)

// SetIPVS loads or unloads IPVS. Unloading deletes all services.
func (f *Fake) SetIPVS(p Presence) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ipvs = p == Present
	if !f.ipvs {
		clear(f.state.Services)
		clear(f.state.Destinations)
		clear(f.connections)
	}
}

// SetScheduler adds or removes a scheduler.
func (f *Fake) SetScheduler(name string, p Presence) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.schedulers[name] = p == Present
}

// LacksScheduler implements Kernel.
func (f *Fake) LacksScheduler(_ context.Context, name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.schedulers[name]
}

// SetConnections sets the connection counts of a destination until it is deleted.
func (f *Fake) SetConnections(k netstate.DestinationKey, c netstate.Connections) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.connections[k] = c
}

// State returns a copy of the whole state.
func (f *Fake) State() netstate.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Clone()
}

// Mutate changes the state directly, as an administrator would with ipvsadm.
func (f *Fake) Mutate(change func(netstate.State)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f.state)
}

// FlushGuard deletes all guard entries, as `nft flush ruleset` does.
func (f *Fake) FlushGuard() {
	f.Mutate(func(s netstate.State) { clear(s.Guard) })
}

// Applied returns the operations that succeeded, in order.
func (f *Fake) Applied() []netstate.Op {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.applied)
}

// Prepare implements Kernel.
func (f *Fake) Prepare(ctx context.Context, node netstate.Node) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.links[node.Interface] {
		return fmt.Errorf("%w: %s", netdev.ErrNoLink, node.Interface)
	}
	if !f.ipvs {
		return ipvs.ErrNoIPVS
	}
	if node.Sloppy == nil && f.node != nil {
		node.Sloppy = f.node.Sloppy
	}
	f.node = &node
	f.links[netstate.DummyLink] = true
	if !node.Guard {
		clear(f.state.Guard)
	}
	return nil
}

// Node returns the last prepared node, with the last non-nil Sloppy, or false if there is none.
func (f *Fake) Node() (netstate.Node, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.node == nil {
		return netstate.Node{}, false
	}
	return *f.node, true
}

// Restore implements Kernel.
func (f *Fake) Restore(ctx context.Context) error {
	keys, err := f.Keys(ctx)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, key := range keys {
		for _, op := range netstate.Diff(f.state.Of(key), netstate.New()) {
			f.state.Apply(op)
		}
	}
	f.node = nil
	delete(f.links, netstate.DummyLink)
	return nil
}

// Keys implements Kernel.
func (f *Fake) Keys(ctx context.Context) ([]netstate.Key, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	owned := map[netstate.Key]bool{}
	for k := range f.state.Addresses {
		if k.Link == netstate.DummyLink {
			owned[netstate.Key{Addr: k.Addr}] = true
		}
	}
	for k := range f.state.Guard {
		owned[netstate.Key{Addr: k.VIP}] = true
	}
	return slices.SortedFunc(maps.Keys(owned), netstate.Key.Compare), nil
}

// Observe implements Kernel.
func (f *Fake) Observe(ctx context.Context, key netstate.Key) (netstate.Observation, error) {
	if err := ctx.Err(); err != nil {
		return netstate.Observation{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	seen := netstate.Observation{
		State:       f.state.Of(key),
		Connections: map[netstate.DestinationKey]netstate.Connections{},
		Order:       map[netstate.ServiceKey][]netstate.DestinationKey{},
	}
	if !f.ipvs && len(seen.Services) > 0 {
		return netstate.Observation{}, ipvs.ErrNoIPVS
	}
	for k := range seen.Destinations {
		seen.Connections[k] = f.connections[k]
	}
	for k := range seen.Services {
		seen.Order[k] = f.orderOf(k)
	}
	return seen, nil
}

// Apply performs one operation.
func (f *Fake) Apply(ctx context.Context, op netstate.Op) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.apply(op); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	f.applied = append(f.applied, op)
	return nil
}

// ObserveAll implements Kernel.
func (f *Fake) ObserveAll(ctx context.Context, keys []netstate.Key) ([]netstate.Observation, []error) {
	all, errs := make([]netstate.Observation, len(keys)), make([]error, len(keys))
	for i, key := range keys {
		all[i], errs[i] = f.Observe(ctx, key)
	}
	return all, errs
}

// ApplyAll implements Kernel.
func (f *Fake) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	errs := make([]error, len(ops))
	for i, op := range ops {
		errs[i] = f.Apply(ctx, op)
	}
	return errs
}

// Digests implements Kernel.
func (f *Fake) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	all := map[netstate.Key]uint64{}
	for _, key := range f.state.Keys() {
		all[key], _ = f.DigestOf(key, f.state.Of(key))
	}
	return all, nil
}

// DigestOf implements Kernel.
func (*Fake) DigestOf(_ netstate.Key, state netstate.State) (uint64, bool) {
	text, err := state.MarshalText()
	return maphash.Bytes(digestSeed, text), err == nil
}

var digestSeed = maphash.MakeSeed()

// Intact implements Kernel.
func (f *Fake) Intact(ctx context.Context, k netstate.ServiceKey) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.ipvs {
		return false, ipvs.ErrNoIPVS
	}
	_, exists := f.state.Services[k]
	return exists, nil
}

func (f *Fake) apply(op netstate.Op) error {
	var err error
	switch c := op.(type) {
	case netstate.GuardChange:
		if c.Verb != netstate.Del && (f.node == nil || !f.node.Guard) {
			err = fmt.Errorf("%w: the guard was not prepared", netns.ErrUnsupported)
		}
	case netstate.AddressChange:
		if c.Verb != netstate.Del && !f.links[c.Entry.Link] {
			err = fmt.Errorf("%w: %s", netdev.ErrNoLink, c.Entry.Link)
		}
	case netstate.ServiceChange:
		err = f.applyService(c)
	case netstate.DestinationChange:
		err = f.applyDestination(c)
	default:
		err = fmt.Errorf("%w: operation %T", netns.ErrUnsupported, op)
	}
	if err == nil {
		f.reorder(op)
		f.state.Apply(op)
	}
	return err
}

func (f *Fake) applyService(c netstate.ServiceChange) error {
	switch {
	case !f.ipvs:
		return ipvs.ErrNoIPVS
	case c.Verb != netstate.Del && !f.schedulers[c.Value.Scheduler]:
		return ipvs.SchedulerUnavailable{Name: c.Value.Scheduler}
	case c.Verb == netstate.Del:
		for k := range f.state.Destinations {
			if k.Service == c.Entry {
				delete(f.state.Destinations, k)
				delete(f.connections, k)
			}
		}
	}
	return nil
}

// These correspond to the kernel's ESRCH and ERANGE.
var (
	errNoService  = errors.New("no such service")
	errThresholds = errors.New("the lower threshold is above the upper one")
)

func (f *Fake) applyDestination(c netstate.DestinationChange) error {
	const maxWeight = 65535
	vip := c.Entry.Service.Key.Addr
	switch {
	case !f.ipvs:
		return ipvs.ErrNoIPVS
	case vip.Is4() != c.Entry.Addr.Is4():
		return fmt.Errorf("%w: the destination and its service have different address families", netns.ErrUnsupported)
	case c.Verb == netstate.Del:
		delete(f.connections, c.Entry)
		return nil
	case max(c.Value.Weight, c.Value.LastWeight) > maxWeight:
		return fmt.Errorf("%w: weight %d is above %d", netns.ErrUnsupported, c.Value.Weight, maxWeight)
	case c.Value.Lower > c.Value.Upper:
		return errThresholds
	}
	if _, ok := f.state.Services[c.Entry.Service]; !ok {
		return errNoService
	}
	return nil
}

// SetTranslation does nothing, because a Translation is not a part of the observable state.
func (*Fake) SetTranslation(ctx context.Context, _ netstate.Translation) error { return ctx.Err() }

// CheckForwarding behaves like a node that forwards on all interfaces.
func (*Fake) CheckForwarding(ctx context.Context, _ netip.Addr) error { return ctx.Err() }
