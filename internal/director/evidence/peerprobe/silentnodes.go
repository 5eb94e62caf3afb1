package peerprobe

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// silenceTTL is how long a failed probe counts. It exceeds the time in which the check of a node fails, and the
	// time between the election's probes of a missing candidate.
	silenceTTL = 3 * time.Second
	// returnInterval is how often the heartbeats of silent nodes are examined.
	returnInterval = 100 * time.Millisecond
)

// SilentNodes tracks the directors whose nodes have failed a probe, and have not been heard since. Their
// servers are ejected, about a second before the checks of those nodes fail. It is safe for concurrent use.
type SilentNodes struct {
	env   *state.Env
	added wakeup.Signal

	mu sync.Mutex
	// failedAt has the start of each node's last failed probe, by Env.Clock.
	failedAt map[string]time.Time
}

// NewSilentNodes returns an empty SilentNodes.
func NewSilentNodes(env *state.Env) *SilentNodes {
	return &SilentNodes{env: env, added: wakeup.NewSignal(), failedAt: map[string]time.Time{}}
}

// Add records that a node has failed a probe that began at a time of Env.Clock. It never blocks.
func (s *SilentNodes) Add(node string, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failedAt[node] = at
	s.added.Notify()
}

func (s *SilentNodes) remove(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failedAt, node)
}

// Run passes the silent nodes to eject until ctx ends, and then none. It is idle while all nodes answer.
func (s *SilentNodes) Run(ctx context.Context, urgent *wakeup.Gate, eject func(map[string]ejection.Node)) {
	defer eject(nil)
	// A failed probe usually causes a takeover. The pause lets its announcements close the gate, so that they go first.
	for s.added.Await(ctx) && wakeup.Sleep(ctx, wakeup.Debounce) {
		for nodes := map[string]ejection.Node(nil); ; {
			urgent.Wait(ctx)
			nodes = s.next(nodes)
			eject(nodes)
			if len(nodes) == 0 || !wakeup.Wait(ctx, s.added, returnInterval) {
				break
			}
		}
	}
}

// next returns the nodes that are silent now, given the previous result.
func (s *SilentNodes) next(before map[string]ejection.Node) map[string]ejection.Node {
	set, now := s.env.Peers(), s.env.Clock.Now()
	s.mu.Lock()
	maps.DeleteFunc(s.failedAt, func(name string, at time.Time) bool {
		m, _ := set.Gossip.Member(name)
		return m.LastSeen.After(at) || now.Sub(at) >= silenceTTL || set.ByNode(name).Node == ""
	})
	names := slices.Collect(maps.Keys(s.failedAt))
	s.mu.Unlock()
	nodes := map[string]ejection.Node{}
	for _, name := range names {
		node, known := before[name]
		if !known {
			node = ejection.Node{Name: name, Addresses: set.ByNode(name).Addresses(), Since: time.Now()}
			s.env.Log.Warn("Ejecting the real servers on a node that does not answer", "node", name)
		}
		nodes[name] = node
	}
	return nodes
}

// recordSilence counts only missing ARP and NDP replies, while another host answers. A new firewall rule silences
// the other probes of a healthy node too.
func (p *Prober) recordSilence(result election.NetworkProbe) {
	switch {
	case result.NodeReplied:
		p.cfg.Silent.remove(result.Node)
	case result.HostsReplied > 0 && !result.Proxied && p.hasAnswered(p.env.Peers().ByNode(result.Node).Address):
		p.cfg.Silent.Add(result.Node, result.Start)
	}
}

// hasAnswered reports whether a host has ever answered a probe in time. One behind a router has not.
func (p *Prober) hasAnswered(host netip.Addr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.references, func(r reference) bool { return r.addr == host && !r.answeredAt.IsZero() })
}
