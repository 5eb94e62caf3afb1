package director

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const (
	// checkRounds is how many probes in a row have to stay without an answer before an
	// address counts as free, checkPause the time between them: a host that is busy may
	// miss one.
	checkRounds = 2
	checkPause  = 200 * time.Millisecond
	// goneRounds is checkRounds for an address that another host had. If that is only busy, it
	// would go on answering beside the pool.
	goneRounds = 15
	// checkAgain is how soon the segment is asked again for an address that another host
	// has.
	checkAgain = 3 * time.Second
	// checkPatience is for how long a new VIP waits where the segment cannot be asked
	// although the interface is up.
	checkPatience = 10 * time.Second
	// checksAtOnce leaves room for the probes of the election.
	checksAtOnce = 4
)

// AddressClaimed says that a VIP is not served because another host has the address.
type AddressClaimed struct {
	VIP netip.Addr
	MAC ethernet.MAC
}

// Error names the other host.
func (e AddressClaimed) Error() string {
	return fmt.Sprintf("%s belongs to another host on the network, with the MAC address %s; it is served once that host has given it up", e.VIP, e.MAC)
}

// prober asks the segment who has an address.
type prober interface {
	Probe(ctx context.Context, targets []netip.Addr) (neighbor.Probed, error)
}

// addressCheck looks whether another host has the address of a VIP that is new to the
// pool (RFC 5227, 2.1), and holds its plan back meanwhile. Every director does, in
// either role, and keeps the result, so that a takeover asks nothing any more.
type addressCheck struct {
	// known says that a VIP needs no check: it is in the kernel, or was served before.
	known func(netstate.Key) bool
	// isServing says whether the pool serves a VIP already if this MAC address answers for it.
	isServing func(netstate.Key, ethernet.MAC) bool
	// serve takes a plan that may be carried out.
	serve func(plan.Desired)
	// changed is told of each VIP of which something else is known now.
	changed func(netstate.Key)
	log     *slog.Logger
	wake    chan struct{}

	// mu is taken before the Director's.
	mu   sync.Mutex
	held map[netstate.Key]*heldPlan
}

// heldPlan is the plan of a VIP that is not served yet.
type heldPlan struct {
	desired plan.Desired
	// due is when the segment is asked next, silent how often nobody answered in a row.
	due    time.Time
	silent int
	// failing is since when the segment cannot be asked; zero if it can.
	failing time.Time
	// owner is the host that has the address; zero as long as none is known to.
	owner ethernet.MAC
}

// submit takes a plan, and hands it on once the address is known to be free.
func (c *addressCheck) submit(desired plan.Desired) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[desired.Key]
	switch {
	case !desired.Key.Addr.IsValid() || c.known(desired.Key):
		delete(c.held, desired.Key)
		c.serve(desired)
	case held != nil:
		held.desired = desired
	default:
		c.held[desired.Key] = &heldPlan{desired: desired}
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
}

// drop forgets the plan of a VIP that is not wanted any more.
func (c *addressCheck) drop(key netstate.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.held, key)
}

// reset forgets all plans: the pool is another.
func (c *addressCheck) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.held)
}

// keys lists the VIPs that are held back.
func (c *addressCheck) keys() []netstate.Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := make([]netstate.Key, 0, len(c.held))
	for key := range c.held {
		keys = append(keys, key)
	}
	return keys
}

// undecided says whether it is not known yet of any VIP whether it is free.
func (c *addressCheck) undecided() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, held := range c.held {
		if held.owner.IsZero() {
			return true
		}
	}
	return false
}

// refused returns the plan of a VIP that another host has, and an AddressClaimed; nil if
// none is known to.
func (c *addressCheck) refused(key netstate.Key) (plan.Desired, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[key]
	if held == nil || held.owner.IsZero() {
		return plan.Desired{}, nil
	}
	return held.desired, AddressClaimed{VIP: key.Addr, MAC: held.owner}
}

// occupied lists, in order, the VIPs that another host has.
func (c *addressCheck) occupied() []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	var vips []netip.Addr
	for key, held := range c.held {
		if !held.owner.IsZero() {
			vips = append(vips, key.Addr)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips
}

// run asks the segment for what is held back, until ctx ends.
func (c *addressCheck) run(ctx context.Context, network prober) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
			// The plans of many VIPs come one after the other.
			if !wait(ctx, judgeGather) {
				return
			}
		case <-timer.C:
		}
		var asking errgroup.Group
		asking.SetLimit(checksAtOnce)
		for batch := range slices.Chunk(c.due(), neighbor.Limit) {
			asking.Go(func() error { c.ask(ctx, network, batch); return nil })
		}
		_ = asking.Wait() // they return no error
		timer.Reset(c.next())
	}
}

// due lists the addresses to ask for now.
func (c *addressCheck) due() []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	var due []netip.Addr
	for key, held := range c.held {
		if !held.due.After(time.Now()) {
			due = append(due, key.Addr)
		}
	}
	slices.SortFunc(due, netip.Addr.Compare)
	return due
}

// next returns how long there is nothing to ask.
func (c *addressCheck) next() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := checkAgain
	for _, held := range c.held {
		next = min(next, time.Until(held.due))
	}
	return max(next, 0)
}

// ask asks for some VIPs once, and acts on what it finds.
func (c *addressCheck) ask(ctx context.Context, network prober, vips []netip.Addr) {
	found, err := network.Probe(ctx, vips)
	if errors.Is(err, neighbor.ErrStalled) {
		// The socket keeps the answers while this process stands still. Only when somebody
		// was silent cannot be told then, which matters to the election alone.
		err = nil
	}
	for _, vip := range vips {
		key, owner, failed := netstate.Key{Addr: vip}, ethernet.MAC{}, err
		// Who answered has the address, also if this process stood still meanwhile.
		if len(found.Answers[vip]) > 0 {
			owner, failed = c.ownerOf(ctx, network, key, found.Answers[vip])
		}
		if ctx.Err() != nil {
			return
		}
		c.conclude(key, owner, failed)
	}
}

// ownerOf returns which of the hosts that answered for a VIP keeps it from being
// served; zero if none does. A real server of the VIP that answers only lacks its ARP
// settings: the address is meant to be there. On nodes that hand connections to their pods it
// is not: another load balancer answers there.
func (c *addressCheck) ownerOf(ctx context.Context, network prober, key netstate.Key, answered []ethernet.MAC) (ethernet.MAC, error) {
	if len(answered) == 0 || slices.ContainsFunc(answered, func(mac ethernet.MAC) bool { return c.isServing(key, mac) }) {
		return ethernet.MAC{}, nil
	}
	var theirs []ethernet.MAC
	if servers := c.serversOf(key); len(servers) > 0 {
		found, err := network.Probe(ctx, servers)
		if err != nil {
			return ethernet.MAC{}, err
		}
		for _, macs := range found.Answers {
			theirs = append(theirs, macs...)
		}
	}
	for _, mac := range answered {
		if !slices.Contains(theirs, mac) {
			return mac, nil
		}
	}
	return ethernet.MAC{}, nil
}

// serversOf lists real servers of a VIP that is held back, as many as one probe can
// ask for.
func (c *addressCheck) serversOf(key netstate.Key) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[key]
	if held == nil {
		return nil
	}
	var servers []netip.Addr
	for destination := range held.desired.State.Destinations {
		if _, byNode := held.desired.Nodes[destination.Addr]; !byNode {
			servers = append(servers, destination.Addr)
		}
	}
	slices.SortFunc(servers, netip.Addr.Compare)
	servers = slices.Compact(servers)
	return servers[:min(len(servers), neighbor.Limit)]
}

// conclude acts on a probe: it found an owner, nobody, or failed.
func (c *addressCheck) conclude(key netstate.Key, owner ethernet.MAC, err error) {
	c.mu.Lock()
	held := c.held[key]
	if held == nil {
		c.mu.Unlock()
		return
	}
	before, now := held.owner, time.Now()
	switch {
	case err != nil:
		held.due = now.Add(checkPause)
		c.fail(held, err)
	case !owner.IsZero():
		held.owner, held.silent, held.due, held.failing = owner, 0, now.Add(checkAgain), time.Time{}
	default:
		held.silent++
		held.due, held.failing = now.Add(checkPause), time.Time{}
	}
	free := held.silent >= checkRounds && held.owner.IsZero() || held.silent >= goneRounds
	if free {
		delete(c.held, key)
		c.serve(held.desired)
	}
	c.mu.Unlock()
	if free && !before.IsZero() {
		c.log.Info("The other host has given the address of a VIP up", "vip", key, "mac", before.String())
	}
	if !free && held.owner != before {
		c.log.Warn("Not serving a VIP whose address another host has", "vip", key, "mac", owner.String())
	}
	if free || held.owner != before {
		c.changed(key)
	}
	if was, is := !before.IsZero(), !free && !held.owner.IsZero(); was != is {
		c.changed(netstate.Key{}) // The director's own status lists what is occupied.
	}
}

// fail gives up asking where that has been impossible for long. An interface that is
// down is waited for: nothing can be announced on it. c.mu is held.
func (c *addressCheck) fail(held *heldPlan, err error) {
	switch {
	case errors.Is(err, neighbor.ErrNotReady):
	case held.failing.IsZero():
		held.failing = time.Now()
	case time.Since(held.failing) >= checkPatience && held.owner.IsZero():
		c.log.Warn("Serving a VIP without knowing whether another host has its address", "vip", held.desired.Key, "error", err)
		held.silent = checkRounds // no other host is known to have it
	}
}
