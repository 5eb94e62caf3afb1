package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Relay says where packets of TCP connections go that this node's IPVS does not know.
type Relay = guard.Relay

// guard is the nftables table of the client's namespace.
func (c *Client) guard() guard.Guard {
	return guard.Guard{NetNS: c.netns.fd(), Timeout: c.opts.Timeout, Marks: &c.marks}
}

// prepareGuard brings the guard's table about as the last instructions want it, or
// takes it away if none is wanted.
func (c *Client) prepareGuard(ctx context.Context) error {
	// Held from before the instructions are read: who read older ones must not write last.
	c.guarding.Lock()
	defer c.guarding.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	c.mu.Lock()
	want := c.told
	c.mu.Unlock()
	if !want.guarded() {
		return c.guard().Remove(ctx)
	}
	settings, err := c.guardSettings(want)
	if err != nil {
		return err
	}
	if settings.Missing, err = c.modules.missingNFTables(ctx, c.guard()); err != nil {
		return err
	}
	if settings.Missing.HasAny(nft.ModuleNFTables) {
		return nil // Facts reports it, and the caller does without the guard.
	}
	adopted, err := c.guard().Ensure(ctx, settings, c.adoptable)
	if err != nil {
		return err
	}
	// So that what is not planned any more is found without an audit.
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range adopted {
		c.index.perform(netstate.GuardChange{Verb: netstate.Add, Entry: k})
	}
	return nil
}

// guardSettings are the instructions in the guard's words.
func (c *Client) guardSettings(told instructions) (guard.Settings, error) {
	s := guard.Settings{Uplink: told.node.Interface, Links: told.node.Links, Directors: told.directors}
	if told.relay != nil {
		relay := *told.relay
		if len(relay.To) > 0 {
			link, err := c.named(relay.Interface)
			if err != nil {
				return s, err
			}
			relay.Interface, relay.Index = link.Name, link.Index
		}
		s.Relay = &relay
	}
	if told.sharing != nil {
		sharing := guard.Sync{Group: told.sharing.Group, Port: told.sharing.Port, Members: told.sharing.Members}
		if told.sharing.Interface != "" {
			link, err := c.named(told.sharing.Interface)
			if err != nil {
				return s, err
			}
			sharing.Interface = link.Name
		}
		s.Sync = &sharing
	}
	return s, nil
}

// adoptable returns the entries of what the kernel holds already: the VIPs and services
// of this node, and as far as this process knows the clients that they refuse, their further ports, and which are
// left to the cluster's own proxy.
func (c *Client) adoptable(ctx context.Context) ([]netstate.GuardKey, error) {
	addresses, err := c.readNodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	var entries []netstate.GuardKey
	ours := map[netstate.Key]bool{}
	for vip := range addresses.vips {
		ours[netstate.Key{Addr: vip}] = true
		entries = append(entries, netstate.GuardKey{VIP: vip})
	}
	services, err := c.listServices(ctx, func(k netstate.Key) bool { return ours[k] })
	if err != nil {
		return nil, err
	}
	for k := range services {
		entries = append(entries, netstate.GuardKey{VIP: k.Key.Addr, Protocol: k.Protocol, Port: k.Port})
		if k.Marked {
			entries = append(entries, netstate.GuardKey{VIP: k.Key.Addr, Protocol: k.Protocol, Port: k.Port, Marked: true})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range ours {
		known := c.index.keys[key]
		if known == nil {
			continue
		}
		for k := range known.guard {
			if k.Refused != "" || k.Proxied || k.Internal || k.Further() {
				entries = append(entries, k)
			}
		}
	}
	return entries, nil
}

// applyGuard changes entries of the guard, all in one transaction.
func (c *Client) applyGuard(ctx context.Context, changes ...netstate.GuardChange) error {
	if c.modules.knownNFTables().HasAny(nft.ModuleNFTables) {
		return missingNFT(nft.ModuleNFTables)
	}
	err := c.guard().Change(ctx, changes...)
	if !errors.Is(err, guard.ErrGone) {
		return err
	}
	c.mu.Lock()
	guarded := c.told.guarded()
	c.mu.Unlock()
	if !guarded {
		return fmt.Errorf("%w: the guard was not prepared", ErrUnsupported)
	}
	// Somebody flushed the ruleset since Prepare.
	if err := c.prepareGuard(ctx); err != nil {
		return err
	}
	return c.guard().Change(ctx, changes...)
}

// applyGuardByService applies the changes of each service in a transaction of its own, after a
// transaction with all of them has failed. Single changes would leave a gap between the
// removal of a range of refused clients and the addition of its successor.
func (c *Client) applyGuardByService(ctx context.Context, changes []netstate.GuardChange, errs []error) {
	var services []netstate.GuardKey
	positions := map[netstate.GuardKey][]int{}
	for i, change := range changes {
		service := netstate.GuardKey{VIP: change.Entry.VIP, Protocol: change.Entry.Protocol, Port: change.Entry.Port}
		if positions[service] == nil {
			services = append(services, service)
		}
		positions[service] = append(positions[service], i)
	}
	for _, service := range services {
		var together []netstate.GuardChange
		for _, i := range positions[service] {
			together = append(together, changes[i])
		}
		err := c.applyGuard(ctx, together...)
		for _, i := range positions[service] {
			if err != nil {
				errs[i] = fmt.Errorf("%s: %w", changes[i], err)
			} else {
				c.noteApplied(changes[i])
			}
		}
	}
}

func (c *Client) listGuard(ctx context.Context) ([]netstate.GuardKey, error) {
	return c.guard().List(ctx)
}

// readGuard puts those of known into seen that the kernel has.
func (c *Client) readGuard(ctx context.Context, known, seen map[netstate.GuardKey]netstate.Present) error {
	if len(known) == 0 {
		return ctx.Err()
	}
	there, err := c.guard().Read(ctx, maps.Keys(known))
	maps.Copy(seen, there)
	return err
}

func (c *Client) watchGuard(ctx context.Context) (<-chan struct{}, error) {
	return c.guard().Watch(ctx)
}

// SetDirectors says which MAC addresses the other directors of the pool have: what
// they send for a marked service is not scheduled again. It needs the guard:
// without one (see Prepare) it does nothing, and Prepare makes up for it. It can be
// called before Prepare. Until it is called what an earlier process said holds; a
// guard that is made anew meanwhile marks nothing, so marked services schedule
// nothing.
func (c *Client) SetDirectors(ctx context.Context, directors []net.HardwareAddr) error {
	for _, mac := range directors {
		if len(mac) != 6 {
			return fmt.Errorf("naming the directors: %w: the MAC address %s", ErrUnsupported, mac)
		}
	}
	directors = slices.Clone(directors)
	c.mu.Lock()
	guarded, before := c.told.guarded(), c.told.directors
	c.told.directors = &directors
	c.mu.Unlock()
	if !guarded {
		return nil
	}
	err := c.prepareGuard(ctx)
	if err == nil {
		return nil
	}
	c.mu.Lock()
	c.told.directors = before
	c.mu.Unlock()
	return fmt.Errorf("naming the directors: %w", err)
}

// SetRelay hands on as relay says from now on; its Index is found here. It needs the
// guard: without one (see Prepare) it does nothing, nor later. A kernel that cannot do
// it for any of the VIPs is a ModuleMissing, and then nothing has changed.
func (c *Client) SetRelay(ctx context.Context, relay Relay) error {
	blocked := relay.Blocked(c.modules.knownNFTables())
	c.mu.Lock()
	before := c.told.relay
	if !c.told.guarded() {
		c.mu.Unlock()
		return nil
	}
	if blocked != "" {
		c.mu.Unlock()
		return missingNFT(blocked)
	}
	c.told.relay = &relay
	c.mu.Unlock()
	err := c.prepareGuard(ctx)
	if err == nil {
		return nil
	}
	c.mu.Lock()
	c.told.relay = before
	c.mu.Unlock()
	return fmt.Errorf("handing on unknown connections: %w", err)
}
