package selfcheck

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// servicesPerPeer is how many services are probed on each peer in one round.
	servicesPerPeer = 4
	// probeExpiry is how long the history of a service lasts after its last probe.
	probeExpiry = time.Minute
)

// probeKey is a service on a peer.
type probeKey struct {
	peer    gossip.MAC
	service netstate.ServiceKey
}

type probeHistory struct {
	status vipprobe.Status
	last   vipprobe.Observation
	at     time.Time
}

// Origin returns the source for connections from a link, and whether that link is ready.
func Origin(env *state.Env, name string) (vipprobe.Prober, bool) {
	link := env.View().Link(name)
	return vipprobe.Prober{Node: env.Node, Interface: link.Index, MAC: link.MAC, Addresses: env.WithoutVIPs(link.Addresses)},
		link.Running && len(link.MAC) == len(gossip.MAC{})
}

// probePeers connects to some services on each assigned peer, and publishes the results.
func (c *Checker) probePeers(ctx context.Context, network Network) {
	if _, ready := Origin(c.env, c.env.View().Placement.Primary); !ready {
		return
	}
	// A service that has failed is probed again until it answers. One that was withdrawn or has lost its servers never
	// will, and would blame the peer's firewall forever.
	maps.DeleteFunc(c.probes, func(key probeKey, _ probeHistory) bool {
		_, planned := c.cfg.Store.Plan(netstate.Key{Addr: key.service.Key.Addr})
		return !planned || !slices.Contains(c.answeringServices(key.service.Key.Addr), key.service)
	})
	// A probe is a frame to the peer's MAC address, so it cannot reach another rack.
	onLink := slices.DeleteFunc(slices.Clone(c.env.Peers().List), func(p peers.Peer) bool { return p.OtherRack })
	assigned := assignedPeers(c.env.Node, onLink)
	macs := make([]ethernet.MAC, len(assigned))
	results := make([][]vipprobe.Result, len(assigned))
	var wg sync.WaitGroup
	for i, peer := range assigned {
		mac, ok := peer.ParsedMAC()
		if !ok {
			continue
		}
		services := c.servicesToProbe(gossip.MAC(mac))
		wg.Go(func() {
			found, err := c.connect(ctx, network, peer, services)
			if err != nil {
				c.warn(ctx, "Failed to probe the services of another director", "node", peer.Node, "error", err)
				return
			}
			macs[i], results[i] = mac, found
		})
	}
	wg.Wait()
	for i, mac := range macs {
		if !mac.IsZero() {
			c.record(gossip.MAC(mac), results[i])
		}
	}
	reports := c.reports()
	c.cfg.Publish(func(s *gossip.State) { s.Reaches = reports })
}

// connect probes each service of a peer on the network of its VIP. It skips a network that either
// director lacks.
func (c *Checker) connect(
	ctx context.Context, network Network, peer peers.Peer, services []netstate.ServiceKey,
) (all []vipprobe.Result, err error) {
	placement := c.env.View().Placement
	byNetwork := map[netstate.Network][]netstate.ServiceKey{}
	for _, service := range services {
		on := placement.SecondaryOf(service.Key.Addr)
		byNetwork[on] = append(byNetwork[on], service)
	}
	for on, services := range byNetwork {
		to := peer
		if on.Link != "" {
			to = peer.On(on.Address)
		}
		from, ready := Origin(c.env, cmp.Or(on.Link, placement.Primary))
		mac, ok := to.ParsedMAC()
		if !ready || !ok {
			continue
		}
		// A dead node is as silent as a firewall, but only the firewalled one still answers ARP or NDP.
		from.Present = func(ctx context.Context, _ vipprobe.Director) bool {
			found, err := network.Probe(ctx, to.Addresses())
			return err == nil && len(found.Answers) > 0
		}
		found, err := c.cfg.Connect(ctx, from, vipprobe.Director{Node: to.Node, MAC: mac[:]}, services)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// answeringServices returns the usable services whose silence would point to the probed director.
// With NAT, a server replies through the active director, which does not know a standby's
// connection. In a service with several ports, the servers may filter the one that names it.
func (c *Checker) answeringServices(vip netip.Addr) []netstate.ServiceKey {
	outcome, _ := c.cfg.Store.Outcome(netstate.Key{Addr: vip})
	skip := map[netstate.ServiceKey]bool{}
	for key, destination := range outcome.State.Destinations {
		if destination.Method == netstate.NAT || key.Port == 0 {
			skip[key.Service] = true
		}
	}
	return slices.DeleteFunc(c.usableServices(vip), func(service netstate.ServiceKey) bool { return skip[service] })
}

// assignedPeers returns the live peers whose names follow node cyclically, as many as fit in a
// gossip message. Every director is thus probed, at a cost that does not grow with the pool.
func assignedPeers(node string, list []peers.Peer) []peers.Peer {
	live := slices.DeleteFunc(slices.Clone(list), func(p peers.Peer) bool { return !p.Live })
	slices.SortFunc(live, func(a, b peers.Peer) int { return strings.Compare(a.Node, b.Node) })
	first, _ := slices.BinarySearchFunc(live, node, func(p peers.Peer, node string) int { return strings.Compare(p.Node, node) })
	return slices.Concat(live[first:], live[:first])[:min(len(live), gossip.MaxReaches)]
}

// servicesToProbe returns the services that last failed on a peer, then others up to the limit.
func (c *Checker) servicesToProbe(peer gossip.MAC) []netstate.ServiceKey {
	var services []netstate.ServiceKey
	for key, history := range c.probes {
		if key.peer == peer && history.last == vipprobe.Dropping {
			services = append(services, key.service)
		}
	}
	for _, vip := range c.cfg.Sample(servicesPerPeer) {
		for _, service := range c.answeringServices(vip) {
			if service.Protocol == netstate.TCP && !slices.Contains(services, service) {
				services = append(services, service)
				break
			}
		}
	}
	return services[:min(len(services), servicesPerPeer)]
}

func (c *Checker) anyUnanswered() bool {
	for _, history := range c.probes {
		if history.last == vipprobe.Dropping {
			return true
		}
	}
	return false
}

func (c *Checker) record(peer gossip.MAC, results []vipprobe.Result) {
	for _, result := range results {
		if sign := result.Observation(); sign != vipprobe.Inconclusive {
			key := probeKey{peer, result.Service}
			c.probes[key] = probeHistory{c.probes[key].status.Next(sign, result.At), sign, result.At}
		}
	}
	maps.DeleteFunc(c.probes, func(_ probeKey, h probeHistory) bool { return time.Since(h.at) > probeExpiry })
}

// reports returns the result for each probed peer, sorted by MAC address.
func (c *Checker) reports() []gossip.Reach {
	drops := map[gossip.MAC]bool{}
	for key, history := range c.probes {
		if history.status.Current != vipprobe.Inconclusive {
			drops[key.peer] = drops[key.peer] || history.status.Current == vipprobe.Dropping
		}
	}
	var reports []gossip.Reach
	for _, mac := range slices.SortedFunc(maps.Keys(drops), func(a, b gossip.MAC) int { return slices.Compare(a[:], b[:]) }) {
		reports = append(reports, gossip.Reach{MAC: mac, Drops: drops[mac]})
	}
	return reports[:min(len(reports), gossip.MaxReaches)]
}
