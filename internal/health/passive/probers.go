package passive

import (
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// A host with direct routing that lacks the VIP fails every client, and still answers at its own address. Such hosts
// are therefore also probed through the VIP. Neither probe can replace the other, because a firewall may admit this
// node at only one of the two addresses. So each has its own history, and only probes of one kind are compared.

const (
	// maxTasks limits the concurrent probes of each purpose. Each blocks a thread.
	maxTasks = 8
	// maxVIPTasks is lower, because each probe through a VIP begins with broadcasts.
	maxVIPTasks = 4
)

// prober is one way to probe servers, and its results.
type prober struct {
	probeHistory
	// target returns the argument of send for a server, unless this prober does not apply to it.
	target                        func(ejection.Server) (netstate.Path, bool)
	send                          func(netstate.Path) error
	suspects, rechecks, baselines errgroup.Group
	// suspectedAt is when each waiting path was last investigated. It belongs to Detector.Run.
	suspectedAt map[netstate.Path]time.Time
}

func newProber(limit int, target func(ejection.Server) (netstate.Path, bool), send func(netstate.Path) error) *prober {
	p := &prober{target: target, send: send, suspectedAt: map[netstate.Path]time.Time{}}
	for _, tasks := range p.taskGroups() {
		tasks.SetLimit(limit)
	}
	return p
}

// addressProber probes each server at its own address.
func addressProber(probe func(netip.AddrPort) error) *prober {
	target := func(s ejection.Server) (netstate.Path, bool) { return netstate.Path{To: s.Address()}, true }
	return newProber(maxTasks, target, func(path netstate.Path) error { return probe(path.To) })
}

// vipProber probes the hosts that need the VIP on the path of their clients. Without a probe, it applies to no server.
func vipProber(probe func(netstate.Path) error) *prober {
	target := func(s ejection.Server) (netstate.Path, bool) { return s.Path, s.NeedsVIP && probe != nil }
	return newProber(maxVIPTasks, target, probe)
}

func (p *prober) taskGroups() []*errgroup.Group {
	return []*errgroup.Group{&p.suspects, &p.rechecks, &p.baselines}
}

func (p *prober) appliesTo(server ejection.Server) bool {
	_, applies := p.target(server)
	return applies
}

// among removes the servers that the prober does not apply to.
func (p *prober) among(servers []ejection.Server) []ejection.Server {
	return slices.DeleteFunc(servers, func(s ejection.Server) bool { return !p.appliesTo(s) })
}

func (p *prober) probe(server ejection.Server) error {
	target, _ := p.target(server)
	return p.send(target)
}

// mayReach reports whether a server can be expected to answer while it is healthy.
func (p *prober) mayReach(server ejection.Server) bool {
	return p.appliesTo(server) && p.trust(server.Path) != unreachable
}
