package speaker

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"time"

	"github.com/osrg/gobgp/v4/api"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// ceaseLead is how long BFD outlives its BGP session. Routers do not acknowledge a notification, so
// this must cover a retransmission by TCP, and the router's processing.
const ceaseLead = 500 * time.Millisecond

// remove deletes neighbors from GoBGP. Those whose BFD session is up get their Cease notification
// first. GoBGP alone would end BFD first, and BIRD before 2.14 counts even the state AdminDown as an
// error, after which it refuses the director for a minute by default.
func (s *Speaker) remove(ctx context.Context, addrs []netip.Addr) error {
	var errs []error
	ceased := false
	for _, addr := range addrs {
		errs = append(errs, s.server.ListPeer(ctx, &api.ListPeerRequest{Address: addr.String()}, func(peer *api.Peer) {
			if bfdIsUp(peer) {
				ceased = true
				errs = append(errs, s.server.DisablePeer(ctx, &api.DisablePeerRequest{Address: addr.String()}))
			}
		}))
	}
	if ceased {
		time.Sleep(ceaseLead) //nolint:forbidigo // There is no event to wait for, and a director that stops must wait too.
	}
	for _, addr := range addrs {
		errs = append(errs, s.server.DeletePeer(ctx, &api.DeletePeerRequest{Address: addr.String()}))
		delete(s.neighbors, addr)
	}
	return errors.Join(errs...)
}

func bfdIsUp(peer *api.Peer) bool {
	return peer.GetState().GetBfdState().GetSessionState() == api.BfdSessionState_BFD_SESSION_STATE_UP
}

// needsNewSession reports whether a change ends the BGP session. GoBGP changes only timers and BFD in place.
func needsNewSession(current, desired bgp.Neighbor) bool {
	before, after := peerOf(current), peerOf(desired)
	// All directors see the removal of BFD from a peer at the same time. If that ended their sessions, the router would
	// lose every route.
	after.Timers, after.Bfd = before.Timers, before.Bfd
	return !reflect.DeepEqual(before, after)
}
