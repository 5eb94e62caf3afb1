package bgproutes

import (
	"errors"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// adoptionTimeout bounds awaitsVIPs, so that a director without plans still advertises what its kernel forwards.
const adoptionTimeout = 30 * time.Second

func restartsGracefully(settings *bgp.Settings) bool {
	return settings != nil && slices.ContainsFunc(settings.Peers, bgp.Peer.RestartsGracefully)
}

// awaitsVIPs reports whether a restarted director must not connect yet. GoBGP sends End-of-RIB right after the
// routes that it has, and the router then removes all others that it has kept.
func (a *Advertiser) awaitsVIPs(settings *bgp.Settings) bool {
	justRestarted := !a.restartedAt.IsZero() && time.Since(a.restartedAt) < adoptionTimeout
	if !justRestarted || !restartsGracefully(settings) {
		return false
	}
	// Whether a VIP gets a route can depend on its plan, as it does with the method ClusterProxy.
	return !a.cfg.Planned() || slices.ContainsFunc(a.cfg.Store.Managed(), a.unexamined)
}

// unexamined reports whether a VIP may be in the kernel although it cannot be advertised yet.
func (a *Advertiser) unexamined(key netstate.Key) bool {
	outcome, _ := a.cfg.Store.Outcome(key)
	failed := outcome.Err != nil && !errors.Is(outcome.Err, state.ErrPending)
	return !outcome.Programmed && !failed && !a.cfg.Store.MayAnnounce(key)
}

// closeSessions lets routers keep the routes only if the kernel goes on forwarding them.
func (a *Advertiser) closeSessions() {
	if a.speaker != nil && restartsGracefully(a.env.View().Pool.BGP) && a.cfg.Restarting() {
		a.speaker.CloseForRestart()
		return
	}
	a.stopSpeaker()
}
