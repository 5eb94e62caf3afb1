package peerprobe

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// silenceInterval is the time between evaluations of a secondary link without an event.
	silenceInterval = time.Second
	// searchInterval is the time between searches of the plans while no neighbor answers.
	searchInterval = 5 * time.Second
	// hostsPerKind bounds the probed neighbors, because switches limit the rate of ARP.
	hostsPerKind = 2
)

// Silence detects a secondary link that has carrier but reaches no neighbor. Gossip would not
// notice, because it uses the primary. Its exported fields are required.
type Silence struct {
	Env       *state.Env
	Interface string
	Plans     func() iter.Seq2[uint64, plan.Desired]
	// Reach is hosts.Table.OnLink, and Changed is notified when a result changes.
	Reach   func(netip.Addr) hosts.Reach
	Changed wakeup.Signal

	fault atomic.Int32
	// The remaining fields belong to Run. While responder answers, no other host is probed.
	responder  netip.Addr
	hosts      []netip.Addr
	searchedAt time.Time
}

// Fault returns state.NoFault, state.Unverified or state.Silent.
func (s *Silence) Fault() state.FaultKind { return state.FaultKind(s.fault.Load()) }

// Run probes until ctx ends.
func (s *Silence) Run(ctx context.Context) {
	for wakeup.Wait(ctx, s.Changed, wakeup.NextTick(silenceInterval)) {
		if fault := s.evaluate(); fault != s.Fault() {
			s.fault.Store(int32(fault))
			s.Env.Reevaluate()
		}
	}
}

func (s *Silence) evaluate() state.FaultKind {
	if s.responder.IsValid() && s.Reach(s.responder) != hosts.Unreachable {
		return state.NoFault
	}
	s.responder = netip.Addr{}
	hosts, pending := s.neighbors(), false
	for _, host := range hosts {
		up, known := s.present(host)
		if up && known {
			s.responder = host
			return state.NoFault
		}
		pending = pending || !known
	}
	switch {
	case pending:
		return s.Fault()
	case len(hosts) == 0:
		return state.NoFault
	case len(hosts) == 1:
		return state.Unverified
	default:
		return state.Silent
	}
}

func (s *Silence) present(host netip.Addr) (up, known bool) {
	reach := s.Reach(host)
	return reach != hosts.Unreachable, reach != hosts.Unknown
}

// neighbors returns one address each of some running directors, followed by other hosts.
func (s *Silence) neighbors() []netip.Addr {
	view, set := s.Env.View(), s.Env.Peers()
	own := view.Placement.Secondary.On(s.Interface)
	var running, directors []netip.Addr
	for _, peer := range set.List {
		first := len(directors)
		for _, network := range own {
			directors = append(directors, peer.On(network).Addresses()...)
		}
		if m, _ := set.Gossip.Member(peer.Node); m.Liveness.Running() && len(directors) > first && len(running) < hostsPerKind {
			running = append(running, directors[first])
		}
	}
	if time.Since(s.searchedAt) >= searchInterval {
		s.hosts, s.searchedAt = s.search(view, own, directors), time.Now()
	}
	return append(running, s.hosts...)
}

// search returns some routers, real servers and nodes on the link that are not directors.
func (s *Silence) search(view *state.View, own []netip.Prefix, directors []netip.Addr) (hosts []netip.Addr) {
	nodes := map[netip.Addr]netip.Addr{}
	for _, desired := range s.Plans() {
		maps.Copy(nodes, desired.Nodes)
	}
	for _, kind := range [][]netip.Addr{view.Host.Facts.Gateways, realServers(s.Plans(), own), slices.SortedFunc(maps.Values(nodes), netip.Addr.Compare)} {
		skip := slices.Concat(directors, view.Pool.Gateways, hosts)
		kind = slices.DeleteFunc(slices.Clone(kind), func(addr netip.Addr) bool { return !isNeighbor(own, addr) || slices.Contains(skip, addr) })
		hosts = append(hosts, kind[:min(len(kind), hostsPerKind)]...)
	}
	return hosts
}
