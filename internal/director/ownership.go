package director

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// contestedEvery is how often the segment is asked who else has a VIP that is in
	// conflict.
	contestedEvery = 5 * time.Second
	// returnRounds is how often neighbours are told who has a VIP that was withdrawn, and
	// returnPause the time in between: one message may get lost.
	returnRounds = 3
	returnPause  = time.Second
)

// owners tells neighbours where VIPs are that more than this director claimed.
type owners interface {
	// Repeat announces VIPs anew.
	Repeat(vips ...netip.Addr)
	// PointTo tells that a VIP which is not announced here is at another station.
	PointTo(vip netip.Addr, station ethernet.MAC) error
}

// withdrawn are VIPs that this director announced and does not serve any more. The zero
// value has none and wakes nobody.
type withdrawn struct {
	wake chan struct{}

	mu sync.Mutex
	// left is how often neighbours are to be told still.
	left map[netip.Addr]int
}

func (w *withdrawn) add(vips []netip.Addr) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.left == nil {
		w.left = map[netip.Addr]int{}
	}
	for _, vip := range vips {
		w.left[vip] = returnRounds
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// round lists the VIPs of which neighbours are to be told now.
func (w *withdrawn) round() []netip.Addr {
	w.mu.Lock()
	defer w.mu.Unlock()
	vips := make([]netip.Addr, 0, len(w.left))
	for vip := range w.left {
		vips = append(vips, vip)
		if w.left[vip]--; w.left[vip] == 0 {
			delete(w.left, vip)
		}
	}
	return vips
}

// settleOwners sees to it, until ctx ends, that neighbours hear soon who has a VIP: this
// director, when another host that claimed it is gone, and the other host, when the VIP
// is not served any more.
func (s *session) settleOwners(ctx context.Context, network prober, neighbours owners) {
	ticker := time.NewTicker(contestedEvery)
	defer ticker.Stop()
	settled := map[netip.Addr]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.withdrawn.wake:
			s.returnAddresses(ctx, network, neighbours)
		case <-ticker.C:
			settled = s.reclaim(ctx, network, neighbours, settled)
		}
	}
}

// returnAddresses tells neighbours which hosts have the VIPs that were withdrawn. Until
// then they go on sending to this director, for a minute and more.
func (s *session) returnAddresses(ctx context.Context, network prober, neighbours owners) {
	for vips := s.withdrawn.round(); len(vips) > 0; vips = s.withdrawn.round() {
		for some := range slices.Chunk(vips, neighbor.Limit) {
			s.pointToOwners(ctx, network, neighbours, some)
		}
		if !wait(ctx, returnPause) {
			return
		}
	}
}

func (s *session) pointToOwners(ctx context.Context, network prober, neighbours owners, vips []netip.Addr) {
	// A probe that is void is made up for by the next round.
	found, _ := network.Probe(ctx, vips)
	for vip, stations := range found.Answers {
		if slices.ContainsFunc(stations, s.d.isDirector) {
			continue // the pool serves it again
		}
		if err := neighbours.PointTo(vip, stations[0]); err != nil {
			s.d.cfg.Log.Warn("Telling neighbours which host has a VIP that was withdrawn", "vip", vip, "mac", stations[0].String(), "error", err)
		}
	}
}

// reclaim announces those VIPs in conflict anew that nobody else answers for any more,
// and returns them. Settled are those of which that was done.
func (s *session) reclaim(ctx context.Context, network prober, neighbours owners, settled map[netip.Addr]bool) map[netip.Addr]bool {
	vips := s.contested()
	if len(vips) == 0 {
		return nil
	}
	vips = vips[:min(len(vips), neighbor.Limit)]
	found, err := network.Probe(ctx, vips)
	if err != nil {
		return settled
	}
	now := map[netip.Addr]bool{}
	for _, vip := range vips {
		if len(found.Answers[vip]) > 0 {
			continue
		}
		now[vip] = true
		if !settled[vip] {
			neighbours.Repeat(vip)
		}
	}
	return now
}

// contested are the VIPs that others claimed of late.
func (s *session) contested() []netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	var vips []netip.Addr
	for _, g := range s.groups {
		for _, conflict := range g.conflicts.present() {
			if len(vips) == 0 || vips[len(vips)-1] != conflict.VIP {
				vips = append(vips, conflict.VIP)
			}
		}
	}
	return vips
}

// lateAnswers is how long a director may go on answering for VIPs of which another one holds the
// Lease by now.
const lateAnswers = 10 * time.Second

// isServing says whether the pool serves a VIP if this MAC address answers for it. One of a director does
// not say so by itself: another load balancer may run on its node. Only who holds the Lease of the VIP's
// group announces it. As long as the Lease is not known, every director counts.
func (d *Director) isServing(key netstate.Key, mac ethernet.MAC) bool {
	answers := d.nodeWith(mac)
	d.mu.Lock()
	s := d.session
	d.mu.Unlock()
	if s == nil || answers == "" {
		return answers != ""
	}
	g := s.of(key.Addr)
	lease := g.elector.Status().Lease
	s.mu.Lock()
	defer s.mu.Unlock()
	return !lease.Known || answers == lease.Holder || answers == g.previous && time.Since(g.holding.since) < lateAnswers
}
