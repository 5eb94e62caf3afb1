package director

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

const (
	// insistence is for how long a director that seems to be dead has to announce a
	// VIP to be taken for alive. A successor does so for 40 s. A kernel does too, of
	// each of its addresses, when a bond changes over or a virtual machine is moved
	// (NETDEV_NOTIFY_PEERS), but is done with it sooner.
	insistence = time.Second
	// insistenceFades is when what it announced counts no more.
	insistenceFades = 10 * time.Second
)

// hearPeer takes note that a director of the pool announced a VIP. While this one
// announces without a Lease that is known to be valid, it would fall silent on
// that word, so the claim is looked into first: by attendClaims.
func (s *session) hearPeer(claim announce.Claim) {
	g := s.of(claim.VIP)
	s.mu.Lock()
	unsure := unsure(g.decision)
	s.mu.Unlock()
	if !unsure {
		g.elector.Heard()
		return
	}
	// The kernel of one that is dead goes on answering for what it had.
	if !s.servedByPeer([]ethernet.MAC{claim.MAC}, false) && !s.insists(claim) {
		return
	}
	select {
	case s.peerClaims <- claim:
	default:
		// There will be more of them: a successor announces ten times.
	}
}

// insists says whether a director has announced VIPs for so long that it is no kernel
// that does. One that a firewall keeps from the API server and from gossip takes its
// successor for dead, and has nothing else to know it by.
func (s *session) insists(claim announce.Claim) bool {
	if claim.Kind != announce.Gratuitous {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	since := claim.When.Sub(s.insisting[claim.MAC])
	if since > insistenceFades {
		s.insisting[claim.MAC] = claim.When
		return false
	}
	return since >= insistence
}

// unsure says that a decision rests on nobody else's announcing. Of a director that
// yields somebody else is to.
func unsure(d election.Decision) bool {
	return d.Announce && !d.Confirmed && !d.Claim.Yielding
}

// attendClaims looks into claims of peers until ctx ends.
func (s *session) attendClaims(ctx context.Context, network prober) {
	for {
		select {
		case <-ctx.Done():
			return
		case claim := <-s.peerClaims:
			s.verify(ctx, claim, network)
		}
	}
}

// verify takes a peer's claim for true if the peer answers for the VIP. A frame
// that was under way, replayed, or sent in its name does not silence the only
// director that serves.
func (s *session) verify(ctx context.Context, claim announce.Claim, network prober) {
	found, err := network.Probe(ctx, []netip.Addr{claim.VIP})
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, neighbor.ErrStalled) && !errors.Is(err, neighbor.ErrNotReady) {
			s.d.cfg.Log.Warn("Asking whether another director answers for a VIP", "vip", claim.VIP, "mac", claim.MAC.String(), "error", err)
		}
		return
	}
	if found.Answered(claim.VIP, claim.MAC) {
		s.of(claim.VIP).elector.Heard()
	}
}
