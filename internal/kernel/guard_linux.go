package kernel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

var errNotPrepared = fmt.Errorf("%w: the guard was not prepared", netns.ErrUnsupported)

// Guard keeps the director's nftables table (package guard) in line with the settings of several
// callers, and rebuilds it after a flush. It is safe for concurrent use.
type Guard struct {
	// Health is guard.Settings.Health. It must be set before the first use.
	Health []netip.AddrPort

	nft   guard.Guard
	links *netdev.Links
	table *ipvs.Table
	index *index

	// writeMu is held while the table is rewritten or removed. It is taken before mu.
	writeMu sync.Mutex
	// installed holds the guard.Features of the last successful write.
	installed atomic.Uint32
	// cleanup deletes what an earlier process has left.
	cleanup sync.Once

	mu     sync.Mutex
	config guardConfig
	// missing are the missing nftables modules, if probed is set.
	missing nft.Modules
	probed  bool
}

// guardConfig holds the latest settings. A nil field has not been set yet, and keeps the rules of
// an earlier process.
type guardConfig struct {
	node      *netstate.Node
	relay     *guard.Relay
	directors *[]net.HardwareAddr
	sync      *ipvs.Sync
	nat       *netstate.Translation
	egress    *[]netstate.EgressReturn
	// features are those of all entries that this process has added.
	features guard.Features
}

func (c guardConfig) enabled() bool { return c.node != nil && c.node.Guard }

// update changes the configuration under the lock, and returns the previous one.
func (g *Guard) update(change func(*guardConfig)) guardConfig {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.config
	change(&g.config)
	return before
}

func (g *Guard) current() guardConfig { return g.update(func(*guardConfig) {}) }

func (g *Guard) setNode(node *netstate.Node) { g.update(func(c *guardConfig) { c.node = node }) }

// remove deletes the table and forgets the configuration, so that nothing rebuilds it.
func (g *Guard) remove(ctx context.Context) error {
	g.update(func(c *guardConfig) { *c = guardConfig{} })
	return g.reconcile(ctx)
}

// reconcile writes the table from the current configuration, or deletes it if it is disabled.
func (g *Guard) reconcile(ctx context.Context) error {
	// Lock before reading the configuration, so that an older one is never written last.
	g.writeMu.Lock()
	defer g.writeMu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	config := g.current()
	if !config.enabled() {
		g.installed.Store(0)
		return g.nft.Remove(ctx)
	}
	settings, err := g.settings(config)
	if err != nil {
		return err
	}
	g.mu.Lock()
	probed := g.probed
	g.mu.Unlock()
	// A takeover rewrites the guard and must not wait for modprobe, so only the first call probes.
	if !probed {
		if err := g.probeModules(ctx); err != nil {
			return err
		}
	}
	settings.Missing = g.missingModules()
	if settings.Missing.HasAny(nft.ModuleNFTables) {
		return nil // Facts reports it, and the caller continues without the guard.
	}
	adopted, err := g.nft.Ensure(ctx, settings, g.adoptable)
	if err != nil {
		return err
	}
	g.installed.Store(uint32(settings.Features))
	g.cleanup.Do(g.nft.DeleteUnusedClientLimits)
	// Index the entries, so that obsolete ones are found without an audit.
	for _, k := range adopted {
		g.index.record(netstate.GuardChange{Verb: netstate.Add, Entry: k})
	}
	return nil
}

// probeModules updates the missing modules. It stops probing once none is missing, because a module
// in use cannot be unloaded.
func (g *Guard) probeModules(ctx context.Context) error {
	g.mu.Lock()
	complete := g.probed && len(g.missing) == 0
	g.mu.Unlock()
	if complete {
		return nil
	}
	missing, err := g.nft.MissingModules(ctx)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.missing, g.probed = missing, true
	return nil
}

// missingModules returns the result of the last probe.
func (g *Guard) missingModules() nft.Modules {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.missing
}

func missingNFT(module nft.Module) kmod.Missing {
	return kmod.Missing{Name: string(module), Feature: module.Feature()}
}

// settings converts the configuration for package guard, and resolves interface names.
func (g *Guard) settings(config guardConfig) (guard.Settings, error) {
	s := guard.Settings{
		Uplink: config.node.Interface, Secondary: config.node.Secondary, Links: config.node.Links, Directors: config.directors,
		Features: config.features, NAT: config.nat, Egress: config.egress, Health: g.Health,
	}
	cilium, err := g.links.Resolve(nft.CiliumLink)
	if err != nil {
		return s, err
	}
	s.Cilium = cilium.Exists()
	if config.relay != nil {
		relay := *config.relay
		if len(relay.To) > 0 {
			link, err := g.links.Resolve(relay.Interface)
			if err != nil {
				return s, err
			}
			relay.Interface, relay.Index = link.Name, link.Index
		}
		s.Relay = &relay
	}
	if config.sync != nil {
		filter := guard.Sync{Group: config.sync.Group, Port: config.sync.Port, Members: config.sync.Members}
		if config.sync.Interface != "" {
			link, err := g.links.Resolve(config.sync.Interface)
			if err != nil {
				return s, err
			}
			filter.Interface = link.Name
		}
		s.Sync = &filter
	}
	return s, nil
}

// adoptable returns the entries that a rebuilt table starts with: those of the kernel's VIPs and
// services, and the port ranges, extra ports and qualifying entries that the index remembers.
func (g *Guard) adoptable(ctx context.Context) ([]netstate.GuardKey, error) {
	addresses, err := g.links.NodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	var entries []netstate.GuardKey
	ours := map[netstate.Key]bool{}
	for vip := range addresses.VIPs {
		ours[netstate.Key{Addr: vip}] = true
		entries = append(entries, netstate.GuardKey{VIP: vip})
	}
	services, err := g.table.Services(ctx, func(k netstate.Key) bool { return ours[k] })
	if err != nil {
		return nil, err
	}
	for key := range ours {
		for k := range g.index.get(key).guard {
			// IPVS knows nothing of source ranges, limits or port ranges, and the flush has removed them from the
			// kernel. Without the remembered entries, the rebuilt table would open a restricted service to
			// everyone.
			if k.Qualifies() || k.IsExtraPort() || k.EndPort != 0 {
				entries = append(entries, k)
			}
			if k.EndPort != 0 {
				delete(services, netstate.ServiceKey{Key: key, Protocol: k.Protocol, Port: k.Port, Marked: true})
			}
		}
	}
	for k := range services {
		entries = append(entries, netstate.GuardKey{VIP: k.Key.Addr, Protocol: k.Protocol, Port: k.Port})
		if k.Marked {
			entries = append(entries, netstate.GuardKey{VIP: k.Key.Addr, Protocol: k.Protocol, Port: k.Port, Marked: true})
		}
	}
	return entries, nil
}

// apply changes entries in one transaction, and indexes them.
func (g *Guard) apply(ctx context.Context, changes ...netstate.GuardChange) error {
	if g.missingModules().HasAny(nft.ModuleNFTables) {
		return missingNFT(nft.ModuleNFTables)
	}
	// The rules of a feature exist only once an entry needs them. They go in first, because an entry without them
	// would appear to be in effect while nothing reads it.
	if err := g.installFeatures(ctx, changes); err != nil {
		return err
	}
	err := g.nft.Change(ctx, changes...)
	if errors.Is(err, guard.ErrNoTable) {
		if !g.current().enabled() {
			return errNotPrepared
		}
		// The ruleset was flushed after Prepare.
		if err = g.reconcile(ctx); err == nil {
			err = g.nft.Change(ctx, changes...)
		}
	}
	if err != nil {
		return err
	}
	for _, change := range changes {
		g.index.record(change)
	}
	return nil
}

// installFeatures adds the rules that new entries need.
func (g *Guard) installFeatures(ctx context.Context, changes []netstate.GuardChange) error {
	var needed guard.Features
	for _, change := range changes {
		if change.Verb != netstate.Del {
			needed |= guard.FeaturesOf(change.Entry)
		}
	}
	if guard.Features(g.installed.Load()).Has(needed) {
		return nil
	}
	if !g.update(func(c *guardConfig) { c.features |= needed }).enabled() {
		return errNotPrepared
	}
	return g.reconcile(ctx)
}

// applyAll returns the error of each change. If one transaction for all of them fails, it uses one
// per service. Smaller ones would leave a gap between an old source range and its replacement.
func (g *Guard) applyAll(ctx context.Context, changes []netstate.GuardChange) []error {
	errs := make([]error, len(changes))
	if g.apply(ctx, changes...) == nil {
		return errs
	}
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
		if err := g.apply(ctx, together...); err != nil {
			for _, i := range positions[service] {
				errs[i] = fmt.Errorf("%s: %w", changes[i], err)
			}
		}
	}
	return errs
}

// Handshakes returns an observer of the TCP connections that IPVS forwards.
func (g *Guard) Handshakes() *handshakes.Observer { return g.nft.Handshakes() }

// Dropped returns the attempts that the limit of each entry has dropped.
func (g *Guard) Dropped(entries []netstate.GuardKey) ([]uint64, error) { return g.nft.Dropped(entries) }

// SetDirectors sets the MAC addresses of the pool's other directors, whose packets for marked
// services are not scheduled again. While the guard is disabled or unprepared, it only stores them.
// Until the first call an earlier process's list applies, and a rebuilt guard marks nothing, so
// marked services get no packets.
func (g *Guard) SetDirectors(ctx context.Context, directors []net.HardwareAddr) error {
	for _, mac := range directors {
		if len(mac) != 6 {
			return fmt.Errorf("setting the directors: %w: the MAC address %s", netns.ErrUnsupported, mac)
		}
	}
	directors = slices.Clone(directors)
	before := g.update(func(c *guardConfig) { c.directors = &directors })
	if !before.enabled() {
		return nil
	}
	if err := g.reconcile(ctx); err != nil {
		g.update(func(c *guardConfig) { c.directors = before.directors })
		return fmt.Errorf("setting the directors: %w", err)
	}
	return nil
}

// SetRelay configures the forwarding of unknown connections to the previous director, and fills in
// relay.Index. While the guard is disabled or unprepared, the call is discarded. If the kernel can
// relay none of the VIPs, it returns a kmod.Missing and changes nothing.
func (g *Guard) SetRelay(ctx context.Context, relay guard.Relay) error {
	blocked := relay.Blocked(g.missingModules())
	before := g.update(func(c *guardConfig) {
		if c.enabled() && blocked == "" {
			c.relay = &relay
		}
	})
	if !before.enabled() {
		return nil
	}
	if blocked != "" {
		return missingNFT(blocked)
	}
	if err := g.reconcile(ctx); err != nil {
		g.update(func(c *guardConfig) { c.relay = before.relay })
		return fmt.Errorf("relaying unknown connections: %w", err)
	}
	return nil
}

// setSync restricts sync datagrams to want.Members, now or as soon as the guard is enabled.
func (g *Guard) setSync(ctx context.Context, want *ipvs.Sync) error {
	if !g.update(func(c *guardConfig) { c.sync = want }).enabled() {
		return nil
	}
	if want.Interface != "" && g.missingModules().HasAny(nft.ModuleNFTables) {
		// Any host could write to the connection table.
		return missingNFT(nft.ModuleNFTables)
	}
	if err := g.reconcile(ctx); err != nil {
		return fmt.Errorf("restricting the senders of sync datagrams: %w", err)
	}
	return nil
}
