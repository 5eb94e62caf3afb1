package bgproutes

import (
	"cmp"
	"hash/fnv"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// Routers use the routes with the lowest metric, and share the traffic among equal ones. Directors
// of different versions compete with these values, so they must not change.
const (
	preferred  = 1_000_000_000
	standby    = 2_000_000_000
	lastResort = 3_000_000_000
	// step separates the kinds of penalty, and leaves room to order directors with the same one.
	step = 10_000_000
)

// penalty is why a director should get no traffic. A higher one is worse.
type penalty uint32

const (
	fit penalty = iota
	excluded
	cordoned
	cold
	impaired
	unready
	stopping
)

// String completes the sentence "the director ...".
func (reason penalty) String() string {
	return [...]string{
		"is fit", "is excluded from load balancers", "is cordoned", "has not received all connections yet", "is impaired", "is not ready", "is stopping",
	}[reason]
}

// penaltyOf requires a director to be warm and to have health results before it attracts traffic.
// It would otherwise choose the wrong server for a connection, and sync that choice to all others.
func penaltyOf(view *state.View, stops bool) penalty {
	switch own := view.Candidacy; {
	case stops:
		return stopping
	case !own.Candidate || view.Unfit() || view.Any(func(g *state.Group) bool { return g.Decision.Isolated }):
		return unready
	case own.Impaired && !view.OnlyLacksSession:
		return impaired
	case own.Cold:
		return cold
	case own.Cordoned:
		return cordoned
	case own.Excluded:
		return excluded
	default:
		return fit
	}
}

// spreadMetric is for VIPs that all directors forward. A penalized director keeps its route, so
// that a pool without a fit director still works.
func spreadMetric(reason penalty) uint32 {
	if reason == fit {
		return preferred
	}
	return lastResort + uint32(reason)*step
}

// singleMetric is for VIPs that one director forwards. Their traffic follows the election, which has already considered
// the penalties.
func singleMetric(reason penalty, g *state.Group, node string) uint32 {
	switch {
	case g.Leader:
		// A router keeps the route of a dead leader until the hold time ends. The successor has a higher epoch, so
		// subtracting it makes the new route win at once.
		return preferred - 1 - uint32(g.Decision.Epoch%(preferred-1))
	case reason == fit:
		// When the leader's process dies, the router falls back to the standbys. Equal metrics would divide the traffic
		// among them, so the hash makes one of them the best.
		return standby + hash(node)%step
	default:
		return spreadMetric(reason) + hash(node)%step
	}
}

func hash(node string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(node))
	return h.Sum32()
}

func attributesOf(c class, view *state.View, here site, reason penalty) bgp.Attributes {
	settings := view.Pool.BGP
	export := settings.Numbered(c.policy).Hosts
	if c.aggregate {
		export = settings.Numbered(c.policy).Aggregates
	}
	a := bgp.Attributes{
		NextHop:         here.nextHop(c.family),
		Metric:          spreadMetric(reason),
		LocalPreference: cmp.Or(export.LocalPreference, settings.LocalPreference),
		Communities:     slices.Concat(settings.Communities, export.Communities),
		Peers:           export.Peers,
	}
	remote := false
	if c.group != spread {
		g := view.Groups[c.group]
		a.Metric = singleMetric(reason, g, here.node)
		remote = here.peers.ByNode(g.LastHolder).OtherRack
	}
	if a.Metric >= lastResort {
		a.Communities = append(a.Communities, bgp.GracefulShutdown())
	}
	if settings.Racks {
		a.Prepends = prepends(a.Metric, remote)
	}
	return a
}

// prepends carries the order of the metrics beyond a leaf's AS. Standbys in the leader's rack come before
// remote ones, because only they have its connections.
func prepends(metric uint32, remote bool) int {
	switch {
	case metric <= preferred:
		return 0
	case metric >= lastResort:
		return bgp.MaxPrepends
	case remote:
		return 2
	default:
		return 1
	}
}
