package roles

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// lateAnswerGrace is how long a director may keep answering for a VIP after the Lease has moved.
const lateAnswerGrace = 10 * time.Second

// IsPoolAnswer reports whether an ARP or NDP answer for a VIP shows that the pool already
// announces it. A director's MAC address is not enough, because another load balancer may run on a
// standby's node. While the Lease is unknown, every director counts.
func (e *Elections) IsPoolAnswer(vip netip.Addr, mac ethernet.MAC) bool {
	node, number := e.env.Peers().NodeByMAC(mac), e.env.View().GroupOf(vip)
	return node != "" && e.mayAnnounce(node, number, e.electors[number].Status().Lease)
}

func (e *Elections) mayAnnounce(node string, number int, lease election.Lease) bool {
	g := e.env.View().Groups[number]
	late := node == g.Previous && time.Since(g.HeldSince) < lateAnswerGrace
	// After a quick reboot, the Lease may still name this node while a successor announces without it.
	member, _ := e.env.Peers().Gossip.Member(node)
	claims := slices.ContainsFunc(member.State.Claims, func(c gossip.Claim) bool { return c.Group == number })
	return !lease.Known || node == lease.Holder || late || claims
}

// AnsweringPeer returns a peer whose kernel answers for the VIPs and whose director can still stop
// that, or "". A leader waits for no peer: without the API server, a peer stops its kernel only for
// a director that reports itself as a candidate.
func (e *Elections) AnsweringPeer() string {
	if e.env.View().Any(func(g *state.Group) bool { return g.Leader }) {
		return ""
	}
	set := e.env.Peers()
	for _, p := range set.List {
		if p.Live && p.KernelAnswers && e.responsive(p.Node, set.Gossip) {
			return p.Node
		}
	}
	return ""
}

// responsive reports whether a peer can change its kernel and update its status. The API server
// needs most of a minute to notice a dead node, so gossip decides. For a peer that gossip has never
// reached, or that cannot reach the API server, the Leases decide: it is unresponsive once each of
// them has expired or belongs to another director.
func (e *Elections) responsive(node string, view gossip.View) bool {
	m, _ := view.Member(node)
	if m.Liveness.Is(liveness.Dead, liveness.Left) {
		return false
	}
	if m.Liveness.Running() && (m.Relayed || m.State.APIReachable) {
		return true
	}
	return slices.ContainsFunc(e.electors, func(elector *election.Elector) bool {
		lease := elector.Status().Lease
		fresh := e.env.Clock.Now().Before(lease.ChangedAt.Add(cmp.Or(lease.Duration, state.DefaultLeaseDuration)))
		return !lease.Known || fresh && (lease.Holder == "" || lease.Holder == node)
	})
}
