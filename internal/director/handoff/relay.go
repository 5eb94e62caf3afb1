// Package handoff keeps connections alive when a VIP moves between directors. ConnSync runs the
// kernel's connection sync. Relay forwards packets of connections that are still unknown to the
// previous director, and decides when IPVS may adopt such connections instead (sloppy mode).
// Directors gives the guard the peers' MAC addresses, so that packets do not circle between
// directors. Start with Relay.Sync.
package handoff

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"reflect"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

const (
	// ProbeInterval is how often an active director checks that its relay target is still up.
	ProbeInterval = 2 * time.Second
	// SyncDelay is how long after a move the new director may still lack connections of the
	// previous one. Kernels send their updates every 2 s.
	SyncDelay = 5 * time.Second
	// RetryInterval is the time between attempts after the kernel has rejected a change to the guard.
	RetryInterval = 30 * time.Second
)

// RelayKernel programs the relay.
type RelayKernel interface {
	// SetRelay sets where packets of unknown connections are forwarded.
	SetRelay(context.Context, guard.Relay) error
	// Probe starts a neighbor probe. It returns false once the neighbor is known to be down.
	Probe(ctx context.Context, link string, addr netip.Addr) (bool, error)
}

// Worker is the part of programmer.Worker that a Relay uses.
type Worker interface {
	Busy() bool
}

// Relay forwards unknown connections of each group to the group's Role.Previous. On a standby that
// is the current leader, so the relay is already in place at a takeover.
type Relay struct {
	env        *state.Env
	kernel     RelayKernel
	worker     Worker
	schedulers func() programmer.Schedulers
	planned    func() bool
	arrivals   func() Arrivals

	// mu is taken by the election, so it is never held during a kernel request.
	mu sync.Mutex
	// down holds the nodes that stopped answering. Their connections are lost, and clients get a
	// reset.
	down map[string]bool
	// suspended holds those of them that Suspend added, as gossip knew them then.
	suspended map[string]gossip.Member
	// unprobed holds the nodes not probed since a role change. The kernel's first answer for them
	// may be stale.
	unprobed map[string]bool
	probedAt time.Time
	// ended has the Role.Since of each group whose relay is no longer needed. It stays so until the next change of role.
	ended map[int]time.Time
	// vips holds every VIP with any state in the kernel.
	vips map[netip.Addr]struct{}
	// desired was built from basis, and from vips unless stale is set.
	desired guard.Relay
	basis   relayBasis
	stale   bool
	// applied is nil until this process has programmed a relay. Until then the relay of the
	// previous process stays in place.
	applied *guard.Relay
	retry   retry
	// generation counts the calls of Reset. Sync discards a result from an earlier generation.
	generation int
}

// relayBasis holds the inputs of a relay other than the VIPs.
type relayBasis struct {
	link      string
	groups    []relayTarget
	directors []string
}

// relayTarget holds a group's next hop for each family. The zero Addr means no relay.
type relayTarget struct {
	v4, v6 netip.Addr
	moving bool
}

// NewRelay returns a Relay without VIPs. The planned function reports whether all plans are known, and arrivals is
// that of ConnSync.
func NewRelay(
	env *state.Env, k RelayKernel, worker Worker, schedulers func() programmer.Schedulers, planned func() bool, arrivals func() Arrivals,
) *Relay {
	return &Relay{
		env: env, kernel: k, worker: worker, schedulers: schedulers, planned: planned, arrivals: arrivals, ended: map[int]time.Time{},
		down: map[string]bool{}, suspended: map[string]gossip.Member{}, unprobed: map[string]bool{}, vips: map[netip.Addr]struct{}{},
	}
}

// UpdateVIP rechecks whether a VIP has any state in the kernel.
func (r *Relay) UpdateVIP(vip netip.Addr) {
	present := vip.IsValid() && r.env.IsVIP(vip)
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, before := r.vips[vip]; before == present {
		return
	}
	r.stale = true
	if present {
		r.vips[vip] = struct{}{}
	} else {
		delete(r.vips, vip)
	}
}

// UpdateRole must be called before a role is published, so that no probe under the new role trusts
// a stale answer.
func (r *Relay) UpdateRole(current, next state.Role) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// A node that holds the Lease is up again, unless the Lease is the one just taken from it.
	if r.down[next.Holder] && (next.Holder != current.Previous || !next.Leader) {
		delete(r.down, next.Holder)
		r.env.Reevaluate()
	}
	if next.Leader != current.Leader {
		r.unprobed[next.Previous], r.probedAt = true, time.Time{}
	}
}

// MarkDown stops relaying to a node until it holds a Lease again.
func (r *Relay) MarkDown(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if node != "" {
		r.down[node] = true
	}
}

// IsDown reports whether the node of a previous director has stopped answering.
func (r *Relay) IsDown(node string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.down[node]
}

// Suspend is MarkDown for a node that may only be paused. It also ends when gossip hears the same process again.
func (r *Relay) Suspend(node string) {
	r.MarkDown(node)
	member, _ := r.env.Peers().Gossip.Member(node)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspended[node] = member
}

// resume ends the suspensions of nodes that are heard again. The caller holds mu.
func (r *Relay) resume(members gossip.View) {
	for node, before := range r.suspended {
		now, _ := members.Member(node)
		if !now.LastSeen.After(before.LastSeen) {
			continue
		}
		delete(r.suspended, node)
		// The same process is heard again, so the node was only paused, and its kernel still has the connections.
		if now.Started == before.Started {
			delete(r.down, node)
			r.unprobed[node] = true
		}
	}
}

// Reset makes Sync program the relay again, for a new interface or a recreated guard.
func (r *Relay) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.applied = nil
	r.generation++
}

// Sync probes the relay targets, and programs the relay if it has changed.
func (r *Relay) Sync(ctx context.Context) {
	r.probeTargets(ctx)
	// Read the generation first, because the desired relay may predate a Reset too.
	r.mu.Lock()
	generation := r.generation
	r.mu.Unlock()
	desired, ok := r.desiredRelay()
	if !ok {
		return
	}
	r.mu.Lock()
	skip := r.retry.waiting() || r.applied != nil && reflect.DeepEqual(*r.applied, desired)
	ending := r.applied != nil && len(r.applied.To) > 0 && len(desired.To) == 0
	r.mu.Unlock()
	if skip {
		return
	}
	// IPVS must adopt unknown connections before the relay ends, or they would be reset.
	if _, applied := r.Sloppy(); ending && !applied {
		return
	}
	err := r.kernel.SetRelay(ctx, desired)
	r.mu.Lock()
	// The guard was recreated during the request, and may lack the relay. Recording a success would keep Sync from
	// programming it again, and recording a failure would delay that by RetryInterval.
	if r.generation != generation {
		r.mu.Unlock()
		return
	}
	if err == nil {
		r.applied = &desired
	}
	isNew := r.retry.record(err)
	r.mu.Unlock()
	if isNew {
		r.env.Log.Warn("Failed to program the relay; open connections will be reset when a VIP moves", "error", err)
	}
}

// desiredRelay returns the relay to program, or false if that cannot be decided yet.
func (r *Relay) desiredRelay() (guard.Relay, bool) {
	set, busy, arrivals := r.env.Peers(), r.worker.Busy(), r.arrivals()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resume(set.Gossip)
	view := r.env.View()
	basis := relayBasis{link: view.Primary().Name}
	if view.Host.Err != nil || !view.Host.Guarded || basis.link == "" || !view.Any(hasPrevious) {
		return guard.Relay{}, false
	}
	basis.groups = make([]relayTarget, len(view.Groups))
	for number, g := range view.Groups {
		previous := set.ByNode(g.Previous)
		if arrivals.relayIsUnneeded(number, g.Role, previous, time.Now()) {
			r.ended[number] = g.Since
		}
		if since, ended := r.ended[number]; !ended || !since.Equal(g.Since) {
			basis.groups[number] = r.target(g.Role, previous)
		}
	}
	for _, peer := range set.List {
		basis.directors = append(basis.directors, peer.MACs()...)
	}
	// Programming the relay costs as much for one new VIP as for all. A standby has nothing to
	// relay, so it waits for the end of a bulk change.
	deferred := busy && !view.Any(func(g *state.Group) bool { return g.Leader })
	if r.stale && !deferred || !reflect.DeepEqual(basis, r.basis) {
		r.desired = buildRelay(basis, r.vips)
		r.basis = basis
		r.stale = false
	}
	return r.desired, true
}

func hasPrevious(g *state.Group) bool { return g.Previous != "" }

// target returns the next hops of a group. The caller holds mu.
func (r *Relay) target(role state.Role, previous peers.Peer) relayTarget {
	// Without the peer's MAC address, packets that it relays itself would be sent back to it.
	if previous.MAC == "" || r.down[previous.Node] || previous.OtherRack {
		return relayTarget{}
	}
	t := relayTarget{moving: !role.Leader || time.Since(role.Since) < SyncDelay}
	for _, addr := range previous.Addresses() {
		if addr.Is4() {
			t.v4 = cmp.Or(t.v4, addr)
		} else {
			t.v6 = cmp.Or(t.v6, addr)
		}
	}
	return t
}

func buildRelay(basis relayBasis, vips map[netip.Addr]struct{}) guard.Relay {
	relay := guard.Relay{Interface: basis.link, To: map[netip.Addr]netip.Addr{}, Moving: map[netip.Addr]bool{}}
	for vip := range vips {
		target := basis.groups[election.GroupOf(vip, len(basis.groups))]
		to := target.v6
		if vip.Is4() {
			to = target.v4
		}
		if !to.IsValid() {
			continue
		}
		relay.To[vip] = to
		if target.moving {
			relay.Moving[vip] = true
		}
	}
	if len(relay.To) == 0 {
		return guard.Relay{}
	}
	for _, text := range basis.directors {
		if mac, err := net.ParseMAC(text); err == nil {
			relay.Directors = append(relay.Directors, mac)
		}
	}
	return relay
}

// Groups returns the groups that have a relay in the kernel.
func (r *Relay) Groups() map[int]bool {
	r.mu.Lock()
	applied := r.applied
	r.mu.Unlock()
	groups, view := map[int]bool{}, r.env.View()
	if applied != nil {
		for vip := range applied.To {
			groups[view.GroupOf(vip)] = true
		}
	}
	return groups
}

func (r *Relay) probeTargets(ctx context.Context) {
	for node, addr := range r.dueProbes() {
		r.mu.Lock()
		first := r.unprobed[node]
		delete(r.unprobed, node)
		r.mu.Unlock()
		switch up, err := r.kernel.Probe(ctx, r.env.View().Primary().Name, addr); {
		case err != nil:
			r.env.Log.Warn("Failed to probe the previous director", "node", node, "error", err)
		// The first result after a role change can be the kernel's memory of an earlier outage, such as an unplugged
		// cable. Trusting it would give up the connections of a node that is up.
		case !up && !first:
			r.env.Log.Info("The previous director's node is down, and its connections are lost", "node", node)
			r.MarkDown(node)
		}
	}
}

// dueProbes returns an address for each node that receives relayed traffic, if a probe is due.
func (r *Relay) dueProbes() map[string]netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.applied == nil || time.Since(r.probedAt) < ProbeInterval {
		return nil
	}
	due, view := map[string]netip.Addr{}, r.env.View()
	for vip, to := range r.applied.To {
		g := view.Groups[view.GroupOf(vip)]
		// Always pick the same address: the kernel returns the result of its previous probe.
		if chosen, ok := due[g.Previous]; g.Leader && (!ok || to.Less(chosen)) {
			due[g.Previous] = to
		}
	}
	if len(due) > 0 {
		r.probedAt = time.Now()
	}
	return due
}

// retry spaces out attempts after a failure.
type retry struct {
	// failure is the text of the last error, or empty after a success.
	failure string
	at      time.Time
}

func (r *retry) waiting() bool { return r.failure != "" && time.Since(r.at) < RetryInterval }

// record stores the result of an attempt, and reports whether it is a new failure.
func (r *retry) record(err error) bool {
	before := r.failure
	*r = (retry{at: time.Now()})
	if err != nil {
		r.failure = err.Error()
	}
	return err != nil && r.failure != before
}
