package director

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

// probeRequests asks the segment on behalf of the electors.
type probeRequests struct {
	// asked says that a decision wants somebody asked for.
	asked chan struct{}

	mu sync.Mutex
	// asking are the nodes that are being asked for.
	asking map[string]bool
	referenceHosts
}

// begin notes that a node is asked for; false if it already is.
func (s *probeRequests) begin(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asking[node] {
		return false
	}
	if s.asking == nil {
		s.asking = map[string]bool{}
	}
	s.asking[node] = true
	return true
}

func (s *probeRequests) end(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.asking, node)
}

// sound asks for a look at what the decisions want to know of the segment.
func (s *session) requestProbe() {
	select {
	case s.probeRequests.asked <- struct{}{}:
	default:
	}
}

// runSegmentProbes asks the segment for what the electors want to know, until ctx ends. It
// takes a tenth of a second to ask for one, so nobody waits for another to be. Without
// gossip nobody is asked for.
func (s *session) runSegmentProbes(ctx context.Context, network prober) {
	if s.d.cfg.Gossip == nil {
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.watchReferenceHosts(ctx, network) })
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.probeRequests.asked:
		}
		for _, node := range s.suspects() {
			if s.probeRequests.begin(node) {
				running.Go(func() {
					defer s.probeRequests.end(node)
					s.ask(ctx, network, node)
				})
			}
		}
	}
}

// suspects returns the nodes that are to be asked for. What a group decided before
// it had the last answer says nothing any more.
func (s *session) suspects() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var nodes []string
	for _, g := range s.groups {
		if node := g.decision.Probe; node != "" && g.decision.At.After(g.probedAt) && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// ask asks for a node's machine and tells the electors that want to know by then.
// A question that comes to nothing is asked again, as long as it is wanted.
func (s *session) ask(ctx context.Context, network prober, node string) {
	segmentProbes, err := s.look(ctx, network, node)
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, neighbor.ErrStalled) && !errors.Is(err, neighbor.ErrNotReady) {
			s.d.cfg.Log.Warn("Asking the segment for another director", "node", node, "error", err)
		}
		return
	}
	for g, segmentProbe := range segmentProbes {
		s.mu.Lock()
		wanted := g.decision.Probe == node
		s.mu.Unlock()
		if !wanted {
			continue
		}
		g.elector.SetSegmentProbe(segmentProbe)
		s.mu.Lock()
		g.probedAt = s.now()
		s.mu.Unlock()
	}
}

// look asks for a node's machine, third machines, and a VIP of each group that wants
// to know or is about to: the electors of what a node holds find out one after the
// other that it died. It returns what each is to be told.
func (s *session) look(ctx context.Context, network prober, node string) (map[*group]election.SegmentProbe, error) {
	machine := s.d.addressesOf(node)
	third := s.probeRequests.present(machine)
	groups := s.concerned(node)
	vips := s.vipsOf(groups)
	targets := slices.AppendSeq(slices.Concat(machine, third), maps.Values(vips))
	if len(targets) == 0 {
		return nil, nil
	}
	found, err := network.Probe(ctx, targets)
	if err != nil {
		return nil, err
	}
	s.probeRequests.meet(time.Now(), found)
	segmentProbes := map[*group]election.SegmentProbe{}
	for _, g := range groups {
		s.mu.Lock()
		// Two that go on with what they had, and hear each other, would both fall silent.
		lost := g.decision.Reason != election.HoldingUnconfirmed
		s.mu.Unlock()
		segmentProbe := election.SegmentProbe{
			Node: node, Begun: s.timeOf(found.Begun), Ended: s.timeOf(found.Ended),
			Machine: answeredFor(found, machine) > 0, VIP: s.servedByPeer(found.Answers[vips[g]], lost),
			Asked: len(third), Answered: answeredFor(found, third),
		}
		segmentProbes[g] = segmentProbe
	}
	return segmentProbes, nil
}

// concerned lists the groups that want to know of a node, or that it holds.
func (s *session) concerned(node string) []*group {
	s.mu.Lock()
	defer s.mu.Unlock()
	var groups []*group
	for _, g := range s.groups {
		if g.decision.Probe == node || g.decision.Holder == node {
			groups = append(groups, g)
		}
	}
	return groups
}

// answeredFor counts the addresses that somebody answered for.
func answeredFor(found neighbor.Probed, addrs []netip.Addr) int {
	count := 0
	for _, addr := range addrs {
		if len(found.Answers[addr]) > 0 {
			count++
		}
	}
	return count
}

// timeOf is the electors' time of one of the fence's.
func (s *session) timeOf(boot time.Duration) time.Time { return s.started.Add(boot - s.startedBoot) }

// vipsOf returns a VIP of each group that has one.
func (s *session) vipsOf(groups []*group) map[*group]netip.Addr {
	vips := map[*group]netip.Addr{}
	for _, g := range groups {
		if vip := s.advertising.anyOf(g.number); vip.IsValid() {
			vips[g] = vip
		}
	}
	return vips
}

// servedByPeer says whether one of those that answered for a VIP is a director that
// gossip has not lost. One that it has lost counts too if that is said, unless its kernel
// was left to answer, which goes on for long after its process.
func (s *session) servedByPeer(macs []ethernet.MAC, lost bool) bool {
	view := s.gossip.view()
	for _, mac := range macs {
		peer := s.d.peerWith(mac)
		if m, _ := view.Member(peer.Node); peer.Node != "" && (!m.Dead && !m.Left || lost && !peer.KernelAnswers) {
			return true
		}
	}
	return false
}

// addressesOf returns the addresses of a peer on its announcement interface.
func (d *Director) addressesOf(node string) []netip.Addr {
	d.mu.Lock()
	defer d.mu.Unlock()
	var addrs []netip.Addr
	for _, p := range d.peers {
		for _, addr := range []netip.Addr{p.Address, p.IPv6Address} {
			if p.Node == node && addr.IsValid() && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}
