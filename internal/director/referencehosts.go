package director

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

const (
	// referenceEvery is how often third machines are asked, so that it is known who
	// answers while all is well; one that has not for referenceFade, though others have,
	// counts no more.
	// After a start it is soon, and then less and less often: a director may have to
	// tell a dead machine from a lost segment at once.
	referenceEvery = 20 * time.Second
	referenceSoon  = time.Second
	referenceFade  = 4 * referenceEvery
	// maxReferenceHosts is how many third machines are asked along with a segment probe: enough
	// to tell a dead machine from a segment that is lost. maxCandidates is how many
	// of a kind are asked whether they are there.
	maxReferenceHosts = 6
	maxCandidates     = 10
)

// referenceHosts are machines on the segment that have no part in the election's
// question. Whoever has them has to see to it that one at a time uses them.
type referenceHosts struct {
	// third are in the order in which they are preferred.
	third []netip.Addr
	// answered is when they last did.
	answered map[netip.Addr]time.Time
}

// present lists those that answered of late, but for the addresses of a machine that
// is itself in question. When nobody answers any more that says nothing of the
// machines: a director that has lost the segment has to know that for as long as it lasts.
func (s *probeRequests) present(but []netip.Addr) []netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	var latest time.Time
	for _, met := range s.answered {
		if met.After(latest) {
			latest = met
		}
	}
	var third []netip.Addr
	for _, addr := range s.third {
		met, any := s.answered[addr]
		if any && latest.Sub(met) < referenceFade && len(third) < maxReferenceHosts && !slices.Contains(but, addr) {
			third = append(third, addr)
		}
	}
	return third
}

// meet remembers which of them answered.
func (s *probeRequests) meet(now time.Time, found neighbor.Probed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, addr := range s.third {
		if len(found.Answers[addr]) > 0 {
			s.answered[addr] = now
		}
	}
}

// know replaces the third machines. What is known of those that stay is kept.
func (s *probeRequests) know(third []netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.answered
	s.third, s.answered = third, map[netip.Addr]time.Time{}
	for _, addr := range third {
		if met, any := before[addr]; any {
			s.answered[addr] = met
		}
	}
}

// watchReferenceHosts asks third machines now and then, until ctx ends. What answered on another
// interface is forgotten.
func (s *session) watchReferenceHosts(ctx context.Context, network prober) {
	s.probeRequests.know(nil)
	for pause := referenceSoon; ; {
		if !s.askReferenceHosts(ctx, network) {
			pause = referenceSoon
		}
		if !wait(ctx, pause) {
			return
		}
		pause = min(2*pause, referenceEvery)
	}
}

// askReferenceHosts asks third machines, so that it is known who answers. False says that
// nobody could be asked.
func (s *session) askReferenceHosts(ctx context.Context, network prober) bool {
	third := s.findReferenceHosts()
	s.probeRequests.know(third)
	if len(third) == 0 {
		return false
	}
	found, err := network.Probe(ctx, third)
	if err != nil {
		return false
	}
	s.probeRequests.meet(time.Now(), found)
	return true
}

// findReferenceHosts lists the machines that are known on the segment: gateways, then the
// other directors, then real servers. Pods are none: one of this very node may answer
// although the segment is lost.
func (s *session) findReferenceHosts() []netip.Addr {
	s.mu.Lock()
	link, gateways := s.node.link, s.node.facts.Gateways
	s.mu.Unlock()
	own := s.d.ownAddresses(link)
	var peers []netip.Addr
	for _, peer := range s.d.otherDirectors() {
		peers = append(peers, peer.Address)
	}
	var third []netip.Addr
	for _, kind := range [][]netip.Addr{gateways, peers, s.d.someHosts(own)} {
		count := 0
		for _, addr := range kind {
			if near(own, addr) && count < maxCandidates && !slices.Contains(third, addr) {
				third, count = append(third, addr), count+1
			}
		}
	}
	return third
}

// someHosts lists, in order, real servers on the segment that are no pods. It reads no more plans than
// it takes to have enough, even if gateways and directors are among them.
func (d *Director) someHosts(own []netip.Prefix) []netip.Addr {
	hosts := map[netip.Addr]struct{}{}
	for _, desired := range d.worker.Plans() {
		for key := range desired.State.Destinations {
			if desired.Servers != nil && desired.Servers[key].Pod == "" && near(own, key.Addr) {
				hosts[key.Addr] = struct{}{}
			}
		}
		if len(hosts) >= 3*maxCandidates {
			break
		}
	}
	return slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare)
}

// near says whether an address is on the segment of a link with these addresses, and
// another machine's.
func near(own []netip.Prefix, addr netip.Addr) bool {
	if !addr.IsValid() || slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == addr }) {
		return false
	}
	return slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Masked().Contains(addr) })
}
