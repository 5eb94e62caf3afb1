package handoff

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// DirectorsKernel programs the guard's set of directors.
type DirectorsKernel interface {
	// SetDirectors sets the MAC addresses of the pool's other directors.
	SetDirectors(context.Context, []net.HardwareAddr) error
}

// Directors keeps the peers' MAC addresses in the guard, which needs them to distinguish a peer
// from a client. It is not safe for concurrent use.
type Directors struct {
	env     *state.Env
	kernel  DirectorsKernel
	publish func(func(*gossip.State))

	// applied is valid if programmed is true. Until then the set of the previous process stays.
	applied    []ethernet.MAC
	programmed bool
	retry      retry
}

// NewDirectors returns a Directors that publishes the programmed addresses by gossip.
func NewDirectors(env *state.Env, k DirectorsKernel, publish func(func(*gossip.State))) *Directors {
	return &Directors{env: env, kernel: k, publish: publish}
}

// Sync programs the addresses if they have changed, and reports whether the guard now knows every
// live peer.
func (d *Directors) Sync(ctx context.Context) bool {
	set := d.env.Peers()
	if !set.Known {
		return false
	}
	macs, complete := set.MACs()
	if d.programmed && slices.Equal(d.applied, macs) {
		return complete
	}
	if d.retry.waiting() {
		return false
	}
	var addresses []net.HardwareAddr
	for _, mac := range macs {
		addresses = append(addresses, mac[:])
	}
	err := d.kernel.SetDirectors(ctx, addresses)
	if d.retry.record(err) {
		d.env.Log.Warn("Failed to add the other directors to the guard; services that need marks cannot be programmed", "error", err)
	}
	if err != nil {
		return false
	}
	d.applied, d.programmed = macs, true
	d.publish(func(s *gossip.State) { s.Directors = toGossip(macs) })
	d.env.Log.Info("Updated the directors' MAC addresses in the guard", "macs", strings.Trim(fmt.Sprint(addresses), "[]"))
	return complete
}

// toGossip returns nil only if the addresses do not fit in a message.
func toGossip(macs []ethernet.MAC) []gossip.MAC {
	if len(macs) > gossip.MaxDirectors {
		return nil
	}
	all := make([]gossip.MAC, len(macs))
	for i, mac := range macs {
		all[i] = gossip.MAC(mac)
	}
	return all
}

// UnawarePeer returns a live peer that reports a guard without this director's MAC address, or "".
// That peer would treat forwarded packets as client traffic and send them back.
//
// A peer that reports no addresses does not count. It has too many to report, or has just
// started and adds no marked service until it knows all directors.
func UnawarePeer(view gossip.View, own net.HardwareAddr) string {
	if len(own) != len(gossip.MAC{}) {
		return ""
	}
	for _, m := range view.Members {
		if m.Liveness.Running() && !m.Relayed && m.State.Directors != nil && !slices.Contains(m.State.Directors, gossip.MAC(own)) {
			return m.Node
		}
	}
	return ""
}

// UnawareOfLinks is UnawarePeer for all links, primary first. The others matter only to peers that
// have secondary interfaces themselves.
func UnawareOfLinks(set peers.Set, links []state.Link) string {
	view := set.Gossip
	for i, link := range links {
		if i == 1 {
			view.Members = slices.DeleteFunc(slices.Clone(view.Members), func(m gossip.Member) bool { return len(set.ByNode(m.Node).Secondary) == 0 })
		}
		if node := UnawarePeer(view, link.MAC); node != "" {
			return node
		}
	}
	return ""
}
