package gossip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

const (
	// maxMembers bounds the member table.
	maxMembers = 256
	// clockResetTimeout is how long a member must be silent before messages with an earlier start
	// time are accepted. Its node's clock may have been set back.
	clockResetTimeout = 5 * time.Second
	// deliverySlack is how late a message may be before its sender can count as dead.
	deliverySlack = 100 * time.Millisecond
	// maxMissed consecutive missing messages make a member silent. The last one may be half an
	// interval late.
	maxMissed = 3
)

// Member is another director that has been seen in gossip.
type Member struct {
	Node string
	Addr netip.Addr
	// State is the newest known state. Relayed means that it came from another member, and differs
	// from the last direct message, if there was one.
	State   State
	Relayed bool
	// DirectClaims are the claims in its last direct message, or nil if it has left.
	DirectClaims []Claim
	// LastSeen is when its last direct message arrived, or zero. Relayed messages and TCP do not
	// count, because the UDP path that carries claims may be blocked.
	LastSeen time.Time
	// Liveness has the cause liveness.GossipProbes for a dead member, which stays listed until it returns
	// or is no longer a peer. A member that has left has no claims.
	Liveness liveness.Status
	// Suspicion is Overdue or Silent while a member with claims misses heartbeats, and otherwise zero. Unlike
	// Liveness, it makes no allowance for pauses of this process.
	Suspicion liveness.Status
	// Started distinguishes its processes, also within one pod.
	Started int64
}

// View is a snapshot of the other members. It must not be modified.
type View struct {
	Now time.Time
	// Members are sorted by node.
	Members []Member
	// ResumedAt is when this process last resumed from a stall, or zero. Silence counts from then.
	ResumedAt time.Time
}

// Member returns the node's member, if it has been seen.
func (v View) Member(node string) (Member, bool) {
	i, found := slices.BinarySearchFunc(v.Members, node, func(m Member, node string) int { return strings.Compare(m.Node, node) })
	if !found {
		return Member{}, false
	}
	return v.Members[i], true
}

// AliveCount counts the members that are alive.
func (v View) AliveCount() int {
	alive := 0
	for _, m := range v.Members {
		if m.Liveness.Running() {
			alive++
		}
	}
	return alive
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// record is the state of one member.
type record struct {
	addr netip.AddrPort
	// newest is its newest message, direct or relayed, and raw the encoding of it.
	newest stateMessage
	raw    []byte
	// direct is its newest direct message, which arrived at lastSeen.
	direct   stateMessage
	lastSeen time.Time
	health   healthCache
	// acceptedAt is when its port last accepted a connection from ProcessExists.
	acceptedAt time.Time

	joined, left bool
	// removedAt is when memberlist last removed it.
	removedAt time.Time
}

// silentAt returns when the member becomes silent without another message, at least minSilence
// after the last one. It is zero if the member never sent one.
func (r *record) silentAt(resumedAt time.Time, minSilence time.Duration) time.Time {
	if r.lastSeen.IsZero() {
		return time.Time{}
	}
	return laterOf(r.lastSeen, resumedAt).Add(max(maxMissed*r.direct.Interval+r.direct.Interval/2, minSilence))
}

// passed reports whether a deadline is set and has been reached.
func passed(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// diesAt returns when the member is dead without another message, or zero. It must have failed its probes
// and, if it ever sent a direct message, have missed two.
func (r *record) diesAt(resumedAt time.Time) time.Time {
	switch {
	case r.joined:
		return time.Time{}
	case r.lastSeen.IsZero():
		return r.removedAt
	default:
		// Loss in one direction fails the probes of a member whose heartbeats still arrive, so those must stop too.
		// After a pause of this process, its messages may be waiting in the socket, so the silence counts from the
		// resumption.
		return laterOf(r.removedAt, laterOf(r.lastSeen, resumedAt).Add(2*r.direct.Interval+deliverySlack))
	}
}

func (r *record) status(now, resumedAt time.Time, minSilence time.Duration) liveness.Status {
	status := liveness.Status{State: liveness.Alive}
	if at := r.silentAt(resumedAt, minSilence); passed(at, now) {
		status = liveness.SilentSince(at)
	}
	deadBeforePause := passed(r.diesAt(time.Time{}), now)
	switch {
	case r.left:
		return liveness.Status{State: liveness.Left}
	case passed(r.diesAt(resumedAt), now):
		return status.Died(r.diesAt(resumedAt), liveness.GossipProbes)
	// After a pause of this process, a message from a dead member may be waiting in the socket. But calling that member
	// alive would restore its claims, so it is neither until a message arrives or the time has passed.
	case deadBeforePause, !r.joined && r.lastSeen.IsZero():
		return liveness.Status{State: liveness.Unknown}
	default:
		return status
	}
}

// memberTable holds the records of all other members. It has no clock or lock.
type memberTable struct {
	self    string
	records map[string]*record
	// minSilence is the minimum time after a message until its sender counts as silent.
	minSilence time.Duration
}

func newMemberTable(self string, minSilence time.Duration) *memberTable {
	return &memberTable{self: self, records: map[string]*record{}, minSilence: minSilence}
}

// ensure returns a node's record, creating it if needed. It returns nil for this node, and if the
// table is full.
func (t *memberTable) ensure(node string) *record {
	r := t.records[node]
	if r == nil && node != t.self && len(t.records) < maxMembers {
		r = &record{}
		t.records[node] = r
	}
	return r
}

func (t *memberTable) markJoined(node string, addr netip.AddrPort) {
	if r := t.ensure(node); r != nil {
		r.addr = addr
		r.joined = true
		r.left = false
	}
}

// has reports whether the node is a current member at that address.
func (t *memberTable) has(node string, addr netip.AddrPort) bool {
	r := t.records[node]
	return r != nil && r.joined && r.addr == addr
}

// markDown notes that memberlist has removed a member. It is dead unless it has left.
func (t *memberTable) markDown(node string, now time.Time) {
	if r := t.ensure(node); r != nil {
		r.joined = false
		r.removedAt = now
		r.left = r.newest.Sequence.Leaving // Its final message may have overtaken its join.
	}
}

// receipt is the effect of a state message.
type receipt struct {
	changed bool
	// needsJoin means that the sender is running but is not a member.
	needsJoin bool
}

// outdated reports whether a message is not newer than the stored one. A direct message is compared
// only with direct ones, because a relayed copy may overtake it.
func (r *record) outdated(m stateMessage, direct bool, now time.Time) bool {
	switch {
	case m.Sequence.Started < r.newest.Sequence.Started:
		return !direct || now.Sub(r.lastSeen) < clockResetTimeout
	case direct:
		return m.compare(r.direct) <= 0
	default:
		return m.compare(r.newest) <= 0
	}
}

// relayed reports whether the newest state differs from the last direct one.
func (r *record) relayed() bool {
	return r.newest.Sequence.Number > 0 && (r.direct.Sequence.Number == 0 || !r.direct.equal(r.newest.State))
}

// applyState stores a direct or relayed message, unless it is outdated.
func (t *memberTable) applyState(m stateMessage, raw []byte, direct bool, now time.Time) receipt {
	r := t.ensure(m.Node)
	if r == nil || r.outdated(m, direct, now) {
		return receipt{}
	}
	before := *r
	if direct {
		r.direct, r.lastSeen = m, now
	}
	late := direct && !before.suspicion(now, t.minSilence).Is(liveness.Unknown)
	if m.Sequence.Started < r.newest.Sequence.Started || m.compare(r.newest) > 0 {
		r.newest = m
		r.raw = slices.Clone(raw)
		r.left = m.Sequence.Leaving
	}
	recovered := late || direct && passed(before.silentAt(time.Time{}, t.minSilence), now)
	changed := recovered || before.newest.Sequence.Number == 0 || !before.newest.equal(r.newest.State) ||
		before.relayed() != r.relayed() || before.left != r.left
	return receipt{changed: changed, needsJoin: direct && !r.joined && !r.left}
}

// retain forgets former members that are not in nodes.
func (t *memberTable) retain(nodes map[string]bool) (forgot bool) {
	for node, r := range t.records {
		if !r.joined && !nodes[node] {
			delete(t.records, node)
			forgot = true
		}
	}
	return forgot
}

// nextSilence returns when the next member becomes overdue or silent without another message, or zero.
func (t *memberTable) nextSilence(now, resumedAt time.Time) time.Time {
	var next time.Time
	for _, r := range t.records {
		overdue, silent := r.suspectedAt(t.minSilence)
		for _, at := range [...]time.Time{overdue, silent, r.silentAt(resumedAt, t.minSilence)} {
			if !r.left && at.After(now) && (next.IsZero() || at.Before(next)) {
				next = at
			}
		}
	}
	return next
}

// anyLate reports whether the next message of a current member should have arrived.
func (t *memberTable) anyLate(now time.Time) bool {
	for _, r := range t.records {
		if r.joined && now.Sub(r.lastSeen) >= r.direct.Interval+activeInterval/2 {
			return true
		}
	}
	return false
}

// targets returns the addresses of all members that have not left, including dead ones.
func (t *memberTable) targets() map[string]netip.AddrPort {
	all := map[string]netip.AddrPort{}
	for node, r := range t.records {
		if r.addr.IsValid() && !r.left {
			all[node] = r.addr
		}
	}
	return all
}

// relays returns the newest message of each current member.
func (t *memberTable) relays() [][]byte {
	var all [][]byte
	for _, node := range slices.Sorted(maps.Keys(t.records)) {
		if r := t.records[node]; r.raw != nil && r.joined && !r.left {
			all = append(all, r.raw)
		}
	}
	return all
}

// list returns all members, sorted by node.
func (t *memberTable) list(now, resumedAt time.Time) []Member {
	list := make([]Member, 0, len(t.records))
	for node, r := range t.records {
		m := Member{
			Node: node, Addr: r.addr.Addr(), State: r.newest.State, Relayed: r.relayed(),
			LastSeen: r.lastSeen, DirectClaims: r.direct.Claims, Liveness: r.status(now, resumedAt, t.minSilence),
			Suspicion: r.suspicion(now, t.minSilence), Started: r.direct.Sequence.Started,
		}
		if r.left {
			m.State.Claims, m.DirectClaims = nil, nil
		}
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.Node, b.Node) })
	return list
}
