package director

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// linkSet directs each request to the link of its address. It is safe for concurrent use.
type linkSet struct {
	env *state.Env
	// current lists the primary first.
	current atomic.Pointer[[]link]
	// outdated is notified when the pool or the node's networks may have changed.
	outdated wakeup.Signal
	// ping is Network.Ping.
	ping func(ctx context.Context, index int, targets []netip.Addr) map[netip.Addr]bool
	// isNode is Cluster.IsNode.
	isNode func(netip.Addr) bool
	// nextHopsMu keeps an older View from overwriting the next hops of a newer one.
	nextHopsMu sync.Mutex
}

func (s *linkSet) all() []link {
	if links := s.current.Load(); links != nil {
		return *links
	}
	return nil
}

// named returns the link of an interface, or the zero link.
func (s *linkSet) named(name string) link {
	for _, l := range s.all() {
		if l.name == name {
			return l
		}
	}
	return link{}
}

func (s *linkSet) requestProbe() {
	if links := s.all(); len(links) > 0 {
		links[0].prober.Request()
	}
}

// evidence is peerprobe.Prober.Evidence on the primary link.
func (s *linkSet) evidence(node string) (hasReference, proven bool) {
	if links := s.all(); len(links) > 0 {
		return links[0].prober.Evidence(node)
	}
	return false, false
}

// routersSilent is peerprobe.Prober.RoutersSilent on the primary link.
func (s *linkSet) routersSilent() bool {
	links := s.all()
	return len(links) > 0 && links[0].prober.RoutersSilent()
}

func (s *linkSet) peersChanged() {
	if links := s.all(); len(links) > 0 {
		links[0].prober.PeersChanged()
	}
}

// Ping implements arppolicy.Links.
func (s *linkSet) Ping(ctx context.Context, vip netip.Addr) (replied, sent bool) {
	if view := s.env.View(); s.ping != nil {
		replied, sent = s.ping(ctx, view.Link(view.Placement.LinkOf(vip)).Index, []netip.Addr{vip})[vip]
	}
	return replied, sent
}

func (s *linkSet) silence(name string) state.FaultKind {
	if l := s.named(name); l.name != "" {
		return l.silence.Fault()
	}
	return state.NoFault
}

// unseen returns the groups whose announcements are missing on any link, in order.
func (s *linkSet) unseen() (all []arppolicy.Unseen) {
	for _, l := range s.all() {
		all = append(all, l.monitor.Unseen()...)
	}
	slices.SortFunc(all, func(a, b arppolicy.Unseen) int { return cmp.Compare(a.Group, b.Group) })
	return slices.Compact(all)
}

// updateNextHops passes each next hop of the node to the announcer of its link.
func (s *linkSet) updateNextHops() {
	s.nextHopsMu.Lock()
	defer s.nextHopsMu.Unlock()
	view := s.env.View()
	for _, l := range s.all() {
		routers, nodes := s.nextHops(view, l.name)
		l.announcer.SetGateways(routers)
		l.announcer.SetNodes(nodes)
	}
}

func (s *linkSet) nextHops(view *state.View, name string) (routers, nodes []netip.Addr) {
	var defaults []netip.Addr
	for _, route := range view.Host.Facts.DefaultRoutes {
		defaults = append(defaults, route.Gateway)
	}
	hops := slices.DeleteFunc(slices.Clone(view.Host.Facts.Gateways), func(addr netip.Addr) bool {
		return view.Placement.LinkTo(addr) != name || slices.Contains(view.Placement.Gateways, addr)
	})
	hops = neighborsAmong(hops, view.Host.Facts.NextHops, view.Link(name).Link)
	return arppolicy.SplitNextHops(hops, defaults, s.isNode)
}

// A node also has next hops on other interfaces, such as one for each node of an overlay network. An announcement for
// such a host would be a broadcast that nothing answers. neighborsAmong therefore keeps only the addresses whose route
// uses the link, and those in its networks: with IPIP, Calico routes to the nodes' own addresses through a tunnel.
func neighborsAmong(addrs []netip.Addr, hops []routetable.NextHop, link netdev.Link) []netip.Addr {
	usesLink := map[netip.Addr]bool{}
	for _, hop := range hops {
		usesLink[hop.Addr] = usesLink[hop.Addr] || hop.LinkIndex == link.Index
	}
	return slices.DeleteFunc(addrs, func(addr netip.Addr) bool {
		inNetwork := slices.ContainsFunc(link.Addresses, func(network netip.Prefix) bool { return network.Contains(addr) })
		return !inNetwork && !usesLink[addr]
	})
}

// repeatAnnouncements restarts the announcements of all advertised VIPs.
func (s *linkSet) repeatAnnouncements() {
	for _, l := range s.all() {
		l.announcer.RepeatAll()
	}
}

// LinkOf implements arppolicy.Links. A secondary interface must be prepared first, or the kernel of a
// standby would answer ARP there for the new VIP.
func (s *linkSet) LinkOf(vip netip.Addr) (string, error) {
	view := s.env.View()
	switch name := view.Placement.LinkOf(vip); {
	case view.FaultOf(vip).Kind == state.Down:
		return "", arppolicy.ErrLinkFailed
	case !view.Placed(), name != view.Placement.Primary && !slices.Contains(view.Host.Secondary, name):
		return "", neighbor.ErrNotReady
	case view.Routed(vip):
		return "", arppolicy.ErrRouted
	default:
		return name, nil
	}
}

// Network implements arppolicy.Links.
func (s *linkSet) Network(name string) arppolicy.Network { return s.named(name).network }

// Probe probes VIPs and hosts on their links at the same time. Targets on a secondary link that is
// down count as silent, so that it cannot prevent a takeover.
func (s *linkSet) Probe(ctx context.Context, targets []netip.Addr) (neighbor.Result, error) {
	return s.onLinks(targets, func(link LinkProber, targets []netip.Addr) (neighbor.Result, error) { return link.Probe(ctx, targets) })
}

// Confirm is like Probe.
func (s *linkSet) Confirm(ctx context.Context, targets []netip.Addr, suspicion neighbor.Suspicion) (neighbor.Result, error) {
	return s.onLinks(targets, func(link LinkProber, targets []netip.Addr) (neighbor.Result, error) {
		return link.Confirm(ctx, targets, suspicion)
	})
}

func (s *linkSet) onLinks(targets []netip.Addr, probe func(LinkProber, []netip.Addr) (neighbor.Result, error)) (neighbor.Result, error) {
	links, p := s.all(), s.env.View().Placement
	if len(links) == 1 {
		return probe(links[0].network, targets)
	}
	byLink := map[string][]netip.Addr{}
	for _, target := range targets {
		name := p.LinkOf(target)
		byLink[name] = append(byLink[name], target)
	}
	merged := neighbor.Result{Answers: map[netip.Addr][]ethernet.MAC{}, Begun: s.env.Clock.Boot()}
	results := make([]neighbor.Result, len(links))
	var probes errgroup.Group
	for i, l := range links {
		if len(byLink[l.name]) == 0 {
			continue
		}
		probes.Go(func() (err error) {
			if results[i], err = probe(l.network, byLink[l.name]); i > 0 && len(byLink) > 1 && errors.Is(err, neighbor.ErrNotReady) {
				return nil
			}
			return err
		})
	}
	err := probes.Wait()
	for _, result := range results {
		maps.Copy(merged.Answers, result.Answers)
		merged.Ended = max(merged.Ended, result.Ended)
	}
	return merged, err
}
