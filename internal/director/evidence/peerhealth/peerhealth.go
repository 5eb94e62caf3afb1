// Package peerhealth shares health results between directors, so that standbys build the same IPVS
// tables as the leader. The leader of a group publishes which servers receive new connections, and
// the other directors follow it. Start with Exchange.Sync.
package peerhealth

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// Gossip is the part of peers.Gossip that an Exchange uses.
type Gossip interface {
	PublishHealth([]gossip.HealthReport)
	HealthReports(node string) map[gossip.Service]gossip.ReceivedReport
}

// Worker is the part of programmer.Worker that an Exchange uses.
type Worker interface {
	HealthChanged(netstate.Key)
}

// Exchange publishes this director's health results and stores those of the other leaders.
type Exchange struct {
	env    *state.Env
	gossip Gossip
	worker Worker
	// own returns this director's reports.
	own func() []gossip.HealthReport
	// differences belongs to Sync.
	differences differences

	mu sync.Mutex
	// reports is replaced, never modified.
	reports   map[gossip.Service]report
	differing []netip.Addr
}

// report is a leader's last report on a service.
type report struct {
	gossip.ReceivedReport
	// inherited is true if this director has since become the leader.
	inherited bool
	// silentAfter is the time of the leader's last message if it has since been silent, or zero.
	// It is set only with BGP, because other standbys forward nothing.
	silentAfter time.Time
}

func (r report) stale() bool { return !r.silentAfter.IsZero() }

// silenceOf returns a report's next silentAfter. Only a message ends a silence: a stall of this
// process also resets Member.Liveness.
func (r report) silenceOf(leader gossip.Member) time.Time {
	if leader.Liveness.Lost() || leader.LastSeen.Equal(r.silentAfter) {
		return leader.LastSeen
	}
	return time.Time{}
}

func (r report) fresh(now time.Time) bool { return now.Sub(r.At) <= gossip.ReportTTL }

// New returns an Exchange.
func New(env *state.Env, g Gossip, worker Worker, own func() []gossip.HealthReport) *Exchange {
	return &Exchange{env: env, gossip: g, worker: worker, own: own}
}

// Sync publishes the results of the groups that this director leads, and reads those of the other
// groups. Calls must not overlap.
func (e *Exchange) Sync() {
	view := e.env.View()
	leads := func(vip netip.Addr) bool { return view.Groups[view.GroupOf(vip)].Leader }
	e.gossip.PublishHealth(slices.DeleteFunc(e.own(), func(r gossip.HealthReport) bool { return !leads(r.Service.VIP) }))

	// A takeover or a lost message must not change the table at once. A report therefore stays until it is replaced or
	// expires, even if its author is no longer the leader.
	before := e.current()
	next := map[gossip.Service]report{}
	now := e.env.Clock.Now()
	for service, r := range before {
		if r.fresh(now) {
			r.inherited = leads(service.VIP)
			next[service] = r
		}
	}
	members, leaders := e.env.Peers().Gossip, make([]string, len(view.Groups))
	for number, g := range view.Groups {
		if !g.Leader {
			leaders[number] = leaderOf(members, number)
		}
	}
	for _, node := range slices.Compact(slices.Sorted(slices.Values(leaders))) {
		leader, _ := members.Member(node)
		for service, received := range e.gossip.HealthReports(node) {
			r := report{ReceivedReport: received}
			if view.Pool.BGP != nil {
				r.silentAfter = before[service].silenceOf(leader)
			}
			if leaders[view.GroupOf(service.VIP)] == node && r.fresh(now) {
				next[service] = r
			}
		}
	}
	e.mu.Lock()
	e.reports = next
	e.mu.Unlock()
	for _, vip := range changedVIPs(before, next) {
		e.worker.HealthChanged(netstate.Key{Addr: vip})
	}
	if view.Pool.BGP != nil {
		e.compareTables(next, now)
	}
}

func (e *Exchange) compareTables(leaders map[gossip.Service]report, now time.Time) {
	e.differences = e.differences.next(e.own(), leaders, now)
	if vips := e.differences.lasting(now); !slices.Equal(vips, e.Differing()) {
		e.mu.Lock()
		e.differing = vips
		e.mu.Unlock()
		e.env.Changed(netstate.Key{})
	}
}

// Differing returns the sorted VIPs whose tables have differed from their leader's for some time.
// It is maintained only with BGP.
func (e *Exchange) Differing() []netip.Addr {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.differing
}

func (e *Exchange) current() map[gossip.Service]report {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.reports
}

func changedVIPs(before, after map[gossip.Service]report) []netip.Addr {
	changed := map[netip.Addr]bool{}
	for service, a := range after {
		if b, ok := before[service]; !ok || a.HealthReport != b.HealthReport || a.inherited != b.inherited || a.stale() != b.stale() {
			changed[service.VIP] = true
		}
	}
	for service := range before {
		if _, ok := after[service]; !ok {
			changed[service.VIP] = true
		}
	}
	return slices.SortedFunc(maps.Keys(changed), netip.Addr.Compare)
}

// leaderOf returns the peer whose own messages carry the strongest claim on a group, or "". It may
// be dead: until a takeover, its last report describes the table that its connections used.
func leaderOf(view gossip.View, group int) string {
	node, best := "", gossip.Claim{}
	for _, m := range view.Members {
		if m.Liveness.Is(liveness.Left) || m.Relayed || m.LastSeen.IsZero() {
			continue
		}
		for _, c := range m.State.Claims {
			better := c.Epoch > best.Epoch || c.Epoch == best.Epoch && c.Confirmed && !best.Confirmed
			if c.Group == group && (node == "" || better) {
				node, best = m.Node, c
			}
		}
	}
	return node
}

// For returns the leader's results for the servers of a plan. After a takeover this director's own
// results take precedence, and its predecessor's only fill the gaps. While the leader of a BGP pool
// is silent, this director's own failures take precedence.
func (e *Exchange) For(desired plan.Desired) programmer.PeerStatuses {
	reports := e.current()
	view := e.env.View()
	now := e.env.Clock.Now()
	peer := programmer.PeerStatuses{OwnFirst: view.Groups[view.GroupOf(desired.Key.Addr)].Leader}
	peer.Statuses = programmer.PeerHealth(desired, func(service gossip.Service) (gossip.HealthReport, bool) {
		r, ok := reports[service]
		peer.Stale = peer.Stale || r.stale()
		return r.HealthReport, ok && r.fresh(now)
	})
	return peer
}
