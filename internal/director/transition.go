package director

import (
	"github.com/lvs-operator/lvs-operator/internal/director/l2"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// These names have moved. They remain until test/segment uses the new ones.
type (
	// Peer is peers.Peer.
	Peer = peers.Peer
	// Rank is peers.Rank.
	Rank = peers.Rank
	// Gossiper is peers.Transport.
	Gossiper = peers.Transport
	// Pool is state.Pool.
	Pool = state.Pool
	// AddressClaimed is l2.AddressClaimed.
	AddressClaimed = l2.AddressClaimed
)

// Program is Plans.Program.
func (d *Director) Program(desired plan.Desired) { d.Plans.Program(desired) }

// Outcome is Plans.Outcome.
func (d *Director) Outcome(key netstate.Key) (programmer.Outcome, bool) { return d.Plans.Outcome(key) }

func withNeighbors(cfg Config) Config {
	if neighbors := cfg.Neighbors; neighbors != nil {
		cfg.Network.Announcer = func(c announce.Config) (l2.Announcer, error) {
			c.Neighbors = neighbors(c.Interface)
			return announce.New(c)
		}
	}
	return cfg
}
