package arppolicy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// freeRounds is how many consecutive probes must go unanswered before an address is free. A
	// busy host may miss one.
	freeRounds = 2
	// ReleasedRounds replaces freeRounds for an address that had an owner, which may only be busy.
	ReleasedRounds = 15
	// RoundInterval is the time between those probes.
	RoundInterval = 200 * time.Millisecond
	// OccupiedInterval is the time between probes while the owner answers.
	OccupiedInterval = 3 * time.Second
	// probeFailureTimeout is how long a new VIP waits while probes fail on a link that is up.
	probeFailureTimeout = 10 * time.Second
	// maxConcurrentProbes leaves capacity for the election's probes.
	maxConcurrentProbes = 4
)

// ErrLinkFailed means that a VIP cannot be checked because its secondary interface or its address family has
// failed. The VIP waits, but is not Undecided: the director must stay a candidate for its other networks.
var ErrLinkFailed = fmt.Errorf("%w: it has failed", neighbor.ErrNotReady)

// ErrRouted means that a VIP needs no check: see state.View.Routed.
var ErrRouted = errors.New("the VIP is on none of the node's networks")

// Links gives an AddressCheck access to the announcement interfaces.
type Links interface {
	// LinkOf returns the interface of a VIP, ErrRouted, or an error that wraps neighbor.ErrNotReady.
	LinkOf(vip netip.Addr) (string, error)
	// Network returns the means to probe on an interface, or nil.
	Network(link string) Network
	// Ping sends echo requests to a VIP on its interface.
	Ping(ctx context.Context, vip netip.Addr) (replied, sent bool)
}

// AddressClaimed is the error of a VIP whose address belongs to another host.
type AddressClaimed struct {
	VIP netip.Addr
	MAC ethernet.MAC
	// Nodes names the nodes that report the address as their own, if any.
	Nodes string
}

// Error names the other host.
func (e AddressClaimed) Error() string {
	if e.Nodes != "" {
		return fmt.Sprintf("%s is an address of node %s; it will be announced once the node releases it", e.VIP, e.Nodes)
	}
	return fmt.Sprintf("%s belongs to another host on the network, with the MAC address %s; it will be announced once that host releases it", e.VIP, e.MAC)
}

// Pipeline receives the plans that an AddressCheck has examined. Its methods run under the check's lock, which keeps
// the plans of a VIP in order.
type Pipeline interface {
	// InUse reports whether a VIP needs no check, normally because the director already has it.
	InUse(netstate.Key) bool
	// AddressFree receives a plan that may be programmed.
	AddressFree(plan.Desired)
	// AddressOccupied receives the plan of a VIP whose address another host has. If the plan has Holders, the VIP may
	// have been programmed before, and must be withdrawn.
	AddressOccupied(plan.Desired)
}

// AddressCheckConfig configures an AddressCheck.
type AddressCheckConfig struct {
	Pipeline Pipeline
	// Node is this director's. NodeOf returns the director with a MAC address, or "".
	Node   string
	NodeOf func(ethernet.MAC) string
	// Changed reports a new result for a VIP. The zero Key means that Occupied has changed.
	Changed func(netstate.Key)
	Log     *slog.Logger
}

// AddressCheck holds back the plan of a new VIP while it probes for another owner of the address
// (RFC 5227, section 2.1). Standbys check too, so that a takeover needs no probe. It also waits
// briefly for the VIP's first real server to be prepared.
//
// A node can report the VIP as its own address (plan.Desired.Holders), die, and return with that address. The check
// therefore keeps probing such a VIP after it has been programmed.
type AddressCheck struct {
	cfg   AddressCheckConfig
	added wakeup.Signal

	mu   sync.Mutex
	held map[netstate.Key]*heldPlan
}

// NewAddressCheck returns an AddressCheck.
func NewAddressCheck(cfg AddressCheckConfig) *AddressCheck {
	return &AddressCheck{cfg: cfg, added: wakeup.NewSignal(), held: map[netstate.Key]*heldPlan{}}
}

// Submit releases a plan as soon as its address is known to be free, or up to preparationTimeout
// later if no real server is prepared yet.
func (c *AddressCheck) Submit(desired plan.Desired) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[desired.Key]
	if held == nil {
		held = &heldPlan{}
		c.held[desired.Key] = held
	}
	due := held.update(desired)
	switch {
	case !held.owner.IsZero():
		c.cfg.Pipeline.AddressOccupied(desired)
	case held.released || !desired.Key.Addr.IsValid() || c.cfg.Pipeline.InUse(desired.Key):
		c.release(held)
	}
	if due && c.held[desired.Key] != nil {
		c.added.Notify()
	}
}

// release requires c.mu.
func (c *AddressCheck) release(held *heldPlan) {
	held.released = true
	held.owner = ethernet.MAC{}
	if len(held.desired.Holders) == 0 {
		delete(c.held, held.desired.Key)
	}
	c.cfg.Pipeline.AddressFree(held.desired)
}

// Drop discards the held plan of a VIP.
func (c *AddressCheck) Drop(key netstate.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.held, key)
}

// Reset discards all held plans.
func (c *AddressCheck) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.held)
}

// Keys returns the VIPs that are held back.
func (c *AddressCheck) Keys() []netstate.Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.held))
}

// Undecided reports whether any VIP still awaits its first result.
func (c *AddressCheck) Undecided() bool { return c.Backlog(1) }

// Backlog reports whether at least n VIPs await their first result.
func (c *AddressCheck) Backlog(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, held := range c.held {
		if held.undecided() {
			n--
		}
		if n == 0 {
			return true
		}
	}
	return false
}

// Claimed returns the held plan and an AddressClaimed error if another host owns the VIP.
func (c *AddressCheck) Claimed(key netstate.Key) (plan.Desired, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[key]
	if held == nil || held.owner.IsZero() {
		return plan.Desired{}, nil
	}
	return held.desired, AddressClaimed{VIP: key.Addr, MAC: held.owner, Nodes: strings.Join(held.desired.Holders, ", ")}
}

// Owner returns the other host that owns a VIP, or the zero MAC.
func (c *AddressCheck) Owner(vip netip.Addr) ethernet.MAC {
	c.mu.Lock()
	defer c.mu.Unlock()
	if held := c.held[netstate.Key{Addr: vip}]; held != nil {
		return held.owner
	}
	return ethernet.MAC{}
}

// Occupied returns the sorted VIPs that other hosts own.
func (c *AddressCheck) Occupied() []netip.Addr {
	return c.list(func(held *heldPlan) bool { return !held.owner.IsZero() })
}

func (c *AddressCheck) list(match func(*heldPlan) bool) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	var vips []netip.Addr
	for key, held := range c.held {
		if match(held) {
			vips = append(vips, key.Addr)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips
}

// Run probes for the held VIPs until ctx ends. The fromPool function reports whether an answer
// shows that the pool already announces the VIP.
func (c *AddressCheck) Run(ctx context.Context, links Links, fromPool func(netip.Addr, ethernet.MAC) bool) {
	for delay := time.Duration(0); ; delay = c.untilNextProbe() {
		select {
		case <-ctx.Done():
			return
		case <-c.added:
			if !wakeup.Sleep(ctx, wakeup.Debounce) {
				return
			}
		case <-time.After(delay):
		}
		var probes errgroup.Group
		probes.SetLimit(maxConcurrentProbes)
		for link, due := range c.dueByLink(links) {
			network := links.Network(link)
			if network == nil {
				continue // The placement has just changed.
			}
			for batch := range slices.Chunk(due, neighbor.MaxTargets) {
				probes.Go(func() error {
					c.probe(ctx, links, network, fromPool, batch)
					return nil
				})
			}
		}
		_ = probes.Wait() // No probe returns an error.
	}
}

// dueByLink returns the VIPs to probe on each interface. It postpones those whose interface is not ready.
func (c *AddressCheck) dueByLink(links Links) map[string][]netip.Addr {
	due := map[string][]netip.Addr{}
	for _, vip := range c.list(func(held *heldPlan) bool { return !held.nextProbe.After(time.Now()) }) {
		if slices.Contains(c.holders(vip), c.cfg.Node) {
			c.record(netstate.Key{Addr: vip}, thisNode, nil)
		} else if link, err := links.LinkOf(vip); err != nil {
			c.record(netstate.Key{Addr: vip}, ethernet.MAC{}, err)
		} else {
			due[link] = append(due[link], vip)
		}
	}
	return due
}

func (c *AddressCheck) untilNextProbe() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	delay := OccupiedInterval
	for _, held := range c.held {
		delay = min(delay, time.Until(held.nextProbe))
	}
	return delay
}

func (c *AddressCheck) probe(
	ctx context.Context, links Links, network Network, fromPool func(netip.Addr, ethernet.MAC) bool, vips []netip.Addr,
) {
	found, err := network.Probe(ctx, vips)
	if errors.Is(err, neighbor.ErrStalled) {
		// The socket buffers answers during a stall. Only their timing is lost, which matters to
		// the election alone.
		err = nil
	}
	for _, vip := range vips {
		key := netstate.Key{Addr: vip}
		answers := found.Answers[vip]
		owner := ethernet.MAC{}
		failure := err
		// A lone director releases its Lease when it terminates, but its rules answer until a successor announces. That
		// successor must not take them for another owner, or it would never announce. Only replies with the probe's
		// mark count, because another load balancer may run on the same node.
		byOwnRules := !found.ByRules[vip].IsZero() && c.cfg.NodeOf(found.ByRules[vip]) != ""
		if holder := c.holderAmong(vip, answers); !holder.IsZero() {
			owner = holder
			failure = nil
		} else if byOwnRules || slices.ContainsFunc(answers, func(mac ethernet.MAC) bool { return fromPool(vip, mac) }) {
			failure = nil
		} else if len(answers) > 0 && len(c.holders(vip)) == 0 {
			owner, failure = c.foreignOwner(ctx, network, key, answers)
		}
		if !owner.IsZero() && c.isStale(ctx, links, key, owner) {
			owner = ethernet.MAC{}
		}
		if ctx.Err() != nil {
			return
		}
		c.record(key, owner, failure)
	}
}

// foreignOwner returns an answering host that is not a real server of the VIP, or the zero MAC. A
// real server is meant to have the address, and merely lacks its ARP settings.
func (c *AddressCheck) foreignOwner(ctx context.Context, network Network, key netstate.Key, answers []ethernet.MAC) (ethernet.MAC, error) {
	var serverMACs []ethernet.MAC
	if servers := c.realServers(key); len(servers) > 0 {
		found, err := network.Probe(ctx, servers)
		if err != nil {
			return ethernet.MAC{}, err
		}
		serverMACs = slices.Concat(slices.Collect(maps.Values(found.Answers))...)
	}
	for _, mac := range answers {
		if !slices.Contains(serverMACs, mac) {
			return mac, nil
		}
	}
	return ethernet.MAC{}, nil
}

// realServers returns as many real servers of a held VIP as fit in one probe. It omits nodes that
// forward to their pods: if such a node answers for the VIP, another load balancer runs there.
func (c *AddressCheck) realServers(key netstate.Key) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[key]
	if held == nil {
		return nil
	}
	var servers []netip.Addr
	for destination := range held.desired.State.Destinations {
		if _, isNode := held.desired.Nodes[destination.Addr]; !isNode {
			servers = append(servers, destination.Addr)
		}
	}
	slices.SortFunc(servers, netip.Addr.Compare)
	servers = slices.Compact(servers)
	return servers[:min(len(servers), neighbor.MaxTargets)]
}

// record applies the result of a probe: an owner, an error, or neither.
func (c *AddressCheck) record(key netstate.Key, owner ethernet.MAC, err error) {
	c.mu.Lock()
	held := c.held[key]
	if held == nil {
		c.mu.Unlock()
		return
	}
	before := held.owner
	free := held.record(owner, err, time.Now())
	after := held.owner
	if free {
		after = ethernet.MAC{}
		c.release(held)
	} else if after != before {
		c.cfg.Pipeline.AddressOccupied(held.desired)
	}
	c.mu.Unlock()
	switch {
	case free && err != nil && !errors.Is(err, ErrRouted):
		c.cfg.Log.Warn("Programming a VIP without checking for another owner of its address", "vip", key, "error", err)
	case free && after != before:
		c.cfg.Log.Info("The other host has released the address of a VIP", "vip", key, "mac", before.String())
	case after != before:
		c.cfg.Log.Warn("Not programming a VIP whose address belongs to another host", "vip", key, "mac", after.String())
	}
	if free || after != before {
		c.cfg.Changed(key)
	}
	if before.IsZero() != after.IsZero() {
		c.cfg.Changed(netstate.Key{})
	}
}
