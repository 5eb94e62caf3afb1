package director

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
)

const (
	// openEvery is the time between two rounds in which services are opened on other
	// directors, openSoon that after one in which some did not answer, and openAtOnce how
	// many of each director are opened.
	openEvery  = 10 * time.Second
	openSoon   = 2 * time.Second
	openAtOnce = 4
	// verdictFades is how long a verdict holds of a service that is not opened any more.
	verdictFades = time.Minute
	// chainsEvery is how often the node's firewall is read while others say that it drops
	// what clients send, and chainsFor for how many VIPs.
	chainsEvery = 30 * time.Second
	chainsFor   = 256
	// countEvery is how often it is counted what arrives for services of this director and
	// what gets to IPVS, countAtOnce of how many.
	countEvery  = 5 * time.Second
	countAtOnce = 256
)

// Firewall reads the firewall of the node.
type Firewall interface {
	// Drops lists the chains that drop a packet before IPVS gets it.
	Drops(context.Context, firewall.Packet) ([]firewall.Chain, error)
	// Counts counts what arrives for services, and what of that gets to IPVS.
	Counts(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]reachability.Counts, error)
}

// Opener opens services on another director as a client on the network does.
type Opener func(ctx context.Context, from reachability.Prober, on reachability.Director, services []netstate.ServiceKey) ([]reachability.Result, error)

// Dropped says why clients do not get through to a service of this director.
type Dropped struct {
	// Chain drops what they send, Advice says how to have it accepted.
	Chain, Advice string
}

// reach is what a session knows of who takes what clients send.
type reach struct {
	mu sync.Mutex
	// verdicts are on the services of other directors.
	verdicts map[opened]verdict
	// dropped are the services of this one that its node's firewall drops; read is when
	// that was last looked up. The map is replaced, and never changed.
	dropped map[netstate.ServiceKey]Dropped
	read    time.Time
	// counts are those of this director's services as they were last read, and own what
	// they say.
	counts map[netstate.ServiceKey]reachability.Counts
	own    map[netstate.ServiceKey]reachability.Verdict
}

// opened is a service on another director.
type opened struct {
	director gossip.MAC
	service  netstate.ServiceKey
}

type verdict struct {
	reachability.Verdict
	last reachability.Sign
	at   time.Time
}

// watchReachability opens services on other directors until ctx ends, and tells them what
// came of it. When they say that this one drops what clients send, or its own counters do,
// it looks for what does.
func (s *session) watchReachability(ctx context.Context, network prober) {
	var opened, counted time.Time
	for wait(ctx, openSoon) {
		if s.d.cfg.Gossip != nil && (s.reach.unanswered() || time.Since(opened) >= openEvery) {
			opened = time.Now()
			s.openOthers(ctx, network)
		}
		if time.Since(counted) >= countEvery {
			counted = time.Now()
			s.count(ctx)
		}
		s.readFirewall(ctx)
	}
}

// count takes note of whether what arrives for this director's services gets to IPVS.
// That is all there is for UDP, and where no other director opens them.
func (s *session) count(ctx context.Context) {
	s.mu.Lock()
	guarded := s.pool.Guard && s.guarded
	s.mu.Unlock()
	s.reach.mu.Lock()
	none := s.reach.counts != nil && len(s.reach.counts) == 0
	s.reach.mu.Unlock()
	services := s.toCount()
	if !guarded || len(services) == 0 && none {
		return // the counters are in the guard, and those of the last service are gone
	}
	counts, err := s.d.cfg.Firewall.Counts(ctx, services)
	if err != nil {
		if ctx.Err() == nil {
			s.d.troubles.Warn("Counting what gets through the node's firewall", "error", err)
		}
		return
	}
	s.reach.mu.Lock()
	defer s.reach.mu.Unlock()
	before, verdicts := s.reach.counts, s.reach.own
	s.reach.counts, s.reach.own = counts, map[netstate.ServiceKey]reachability.Verdict{}
	for service, count := range counts {
		verdict := verdicts[service]
		if last, any := before[service]; any {
			verdict = verdict.Next(count.Sign(last), time.Now())
		}
		s.reach.own[service] = verdict
	}
}

// toCount lists the services to count for: those of before that still have a server, and
// others as long as there is room.
func (s *session) toCount() []netstate.ServiceKey {
	s.reach.mu.Lock()
	counted := s.reach.counts
	s.reach.mu.Unlock()
	vips := s.advertising.some(countAtOnce)
	for service := range counted {
		if !slices.Contains(vips, service.Key.Addr) {
			vips = append(vips, service.Key.Addr)
		}
	}
	var before, others []netstate.ServiceKey
	for _, vip := range vips {
		for _, service := range s.withServer(vip) {
			if _, any := counted[service]; any {
				before = append(before, service)
			} else {
				others = append(others, service)
			}
		}
	}
	all := append(before, others...)
	return all[:min(len(all), countAtOnce)]
}

// withServer lists the services of a VIP that give new connections to some server.
func (s *session) withServer(vip netip.Addr) []netstate.ServiceKey {
	outcome, _ := s.d.worker.Outcome(netstate.Key{Addr: vip})
	var services []netstate.ServiceKey
	for destination, value := range outcome.State.Destinations {
		if value.Weight > 0 && !slices.Contains(services, destination.Service) {
			services = append(services, destination.Service)
		}
	}
	return services
}

// drops says whether the counters of this director say that something is dropped.
func (r *reach) drops() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, verdict := range r.own {
		if verdict.Says == reachability.Drops {
			return true
		}
	}
	return false
}

// openOthers opens some services on each of the directors that this one looks after.
func (s *session) openOthers(ctx context.Context, network prober) {
	from, ready := s.proberHere()
	if !ready {
		return
	}
	s.reach.forget(func(service netstate.ServiceKey) bool {
		_, served := s.d.worker.Plan(netstate.Key{Addr: service.Key.Addr})
		return !served || !slices.Contains(s.withServer(service.Key.Addr), service)
	})
	var opening errgroup.Group
	for _, peer := range lookedAfter(s.d.cfg.Node, s.d.otherDirectors()) {
		mac, err := net.ParseMAC(peer.MAC)
		if err != nil || len(mac) != len(gossip.MAC{}) {
			continue
		}
		from.Present = func(ctx context.Context, _ reachability.Director) bool {
			found, err := network.Probe(ctx, []netip.Addr{peer.Address, peer.IPv6Address})
			return err == nil && len(found.Answers) > 0
		}
		from, services := from, s.toOpen(gossip.MAC(mac))
		opening.Go(func() error {
			results, err := s.d.cfg.Open(ctx, from, reachability.Director{Node: peer.Node, MAC: mac}, services)
			if err != nil {
				if ctx.Err() == nil {
					s.d.troubles.Warn("Opening services on another director", "node", peer.Node, "error", err)
				}
				return nil
			}
			s.reach.note(gossip.MAC(mac), results)
			return nil
		})
	}
	_ = opening.Wait() // none returns an error
	s.tell()
}

// proberHere returns who opens services from the announcement interface, if that is ready.
func (s *session) proberHere() (reachability.Prober, bool) {
	s.mu.Lock()
	link := s.node.link
	s.mu.Unlock()
	ready := link.Running && len(link.MAC) == len(gossip.MAC{})
	return reachability.Prober{Node: s.d.cfg.Node, Interface: link.Index, MAC: link.MAC, Addresses: s.d.ownAddresses(link)}, ready
}

// lookedAfter returns the directors that one opens services on: those whose names
// follow its own, as many as it can tell of. So each is looked after by others, and
// many directors do not cost more than a few.
func lookedAfter(node string, peers []Peer) []Peer {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return !p.Live })
	slices.SortFunc(peers, func(a, b Peer) int {
		before := func(p Peer) int {
			if p.Node < node {
				return 1
			}
			return 0
		}
		return cmp.Or(cmp.Compare(before(a), before(b)), strings.Compare(a.Node, b.Node))
	})
	return peers[:min(len(peers), gossip.MaxReaches)]
}

// toOpen returns services to open on a director: those that did not answer of late, and
// then any others.
func (s *session) toOpen(director gossip.MAC) []netstate.ServiceKey {
	services := s.reach.silent(director)
	for _, vip := range s.advertising.some(openAtOnce) {
		for _, service := range s.withServer(vip) {
			if service.Protocol == netstate.TCP && !slices.Contains(services, service) {
				services = append(services, service)
				break
			}
		}
	}
	return services[:min(len(services), openAtOnce)]
}

// forget drops what is known of services that are not to be opened any more: they will
// never answer again.
func (r *reach) forget(gone func(netstate.ServiceKey) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.verdicts, func(key opened, _ verdict) bool { return gone(key.service) })
}

// silent lists the services of a director that did not answer when they were last opened.
func (r *reach) silent(director gossip.MAC) []netstate.ServiceKey {
	r.mu.Lock()
	defer r.mu.Unlock()
	var services []netstate.ServiceKey
	for key, v := range r.verdicts {
		if key.director == director && v.last == reachability.Drops {
			services = append(services, key.service)
		}
	}
	return services
}

// unanswered says whether some service did not answer when it was last opened.
func (r *reach) unanswered() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range r.verdicts {
		if v.last == reachability.Drops {
			return true
		}
	}
	return false
}

// note takes note of what came of opening services on a director.
func (r *reach) note(director gossip.MAC, results []reachability.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.verdicts == nil {
		r.verdicts = map[opened]verdict{}
	}
	for _, result := range results {
		if sign := result.Sign(); sign != reachability.NoSign {
			key := opened{director, result.Service}
			r.verdicts[key] = verdict{r.verdicts[key].Next(sign, result.At), sign, result.At}
		}
	}
	maps.DeleteFunc(r.verdicts, func(_ opened, v verdict) bool { return time.Since(v.at) > verdictFades })
}

// told returns what other directors are told, in the order of their MAC addresses.
func (r *reach) told() []gossip.Reach {
	r.mu.Lock()
	defer r.mu.Unlock()
	drops := map[gossip.MAC]bool{}
	for key, v := range r.verdicts {
		if v.Says != reachability.NoSign {
			drops[key.director] = drops[key.director] || v.Says == reachability.Drops
		}
	}
	var told []gossip.Reach
	for _, mac := range slices.SortedFunc(maps.Keys(drops), func(a, b gossip.MAC) int { return slices.Compare(a[:], b[:]) }) {
		told = append(told, gossip.Reach{MAC: mac, Drops: drops[mac]})
	}
	return told[:min(len(told), gossip.MaxReaches)]
}

// deniedBy says whether other directors say that this one drops what they send as
// clients do. One that gets through everywhere outweighs those that do not: their way
// here may be what is broken.
func deniedBy(view gossip.View, own net.HardwareAddr) bool {
	denied := false
	for _, m := range view.Members {
		for _, reach := range m.State.Reaches {
			if !m.Alive || m.Relayed || !slices.Equal(reach.MAC[:], own) {
				continue
			}
			if !reach.Drops {
				return false
			}
			denied = true
		}
	}
	return denied
}

// readFirewall looks up which services the node's firewall drops while other directors,
// or the counters, say that it does. Without a chain that does, it is something else, such as real
// servers that lack the VIP, and none of the director's.
func (s *session) readFirewall(ctx context.Context) {
	s.mu.Lock()
	link, guarded := s.node.link, s.pool.Guard
	s.mu.Unlock()
	s.reach.mu.Lock()
	before, read := s.reach.dropped, s.reach.read
	s.reach.mu.Unlock()
	var dropped map[netstate.ServiceKey]Dropped
	switch denied := deniedBy(s.gossip.view(), link.MAC) || s.reach.drops(); {
	case denied && time.Since(read) < chainsEvery:
		return
	case denied:
		dropped = s.droppedServices(ctx, link, guarded)
		read = time.Now()
	default:
		read = time.Time{}
	}
	if ctx.Err() != nil {
		return
	}
	s.reach.mu.Lock()
	s.reach.dropped, s.reach.read = dropped, read
	s.reach.mu.Unlock()
	if !maps.Equal(before, dropped) {
		s.reportDropped(before, dropped)
	}
}

// reportDropped reports what changed of the services that the node's firewall drops.
func (s *session) reportDropped(before, now map[netstate.ServiceKey]Dropped) {
	for service, why := range now {
		s.d.cfg.Log.Warn("A firewall on this node drops what clients send", "services", len(now), "for example", service, "chain", why.Chain, "advice", why.Advice)
		break
	}
	vips := map[netstate.Key]bool{}
	for _, services := range []map[netstate.ServiceKey]Dropped{before, now} {
		for service := range services {
			vips[service.Key] = true
		}
	}
	for vip := range vips {
		s.d.cfg.Changed(vip)
	}
	s.refresh()
}

// droppedServices asks the node's firewall about its services.
func (s *session) droppedServices(ctx context.Context, link kernel.Link, guarded bool) map[netstate.ServiceKey]Dropped {
	dropped := map[netstate.ServiceKey]Dropped{}
	for _, vip := range s.advertising.some(chainsFor) {
		outcome, _ := s.d.worker.Outcome(netstate.Key{Addr: vip})
		for service := range outcome.State.Services {
			packet := firewall.Packet{Interface: link.Name, VIP: vip, Protocol: service.Protocol, Port: service.Port, Tracked: !guarded}
			chains, err := s.d.cfg.Firewall.Drops(ctx, packet)
			if err != nil {
				if ctx.Err() == nil {
					s.d.troubles.Warn("Looking for the chain that drops what clients send", "error", err)
				}
				return dropped
			}
			if len(chains) > 0 {
				dropped[service.Unmarked()] = Dropped{Chain: chains[0].String(), Advice: chains[0].Advice(packet)}
			}
		}
	}
	return dropped
}

// denied says whether the node's firewall drops what clients send for some service.
func (r *reach) denied() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.dropped) > 0
}

// Dropped returns, by their unmarked keys, the services whose clients do not get through
// to this director, because its node's firewall drops what they send.
func (d *Director) Dropped(vip netip.Addr) map[netstate.ServiceKey]Dropped {
	s := d.present()
	if s == nil {
		return nil
	}
	s.reach.mu.Lock()
	dropped := s.reach.dropped
	s.reach.mu.Unlock()
	var all map[netstate.ServiceKey]Dropped
	for service, why := range dropped {
		if service.Key.Addr == vip {
			if all == nil {
				all = map[netstate.ServiceKey]Dropped{}
			}
			all[service] = why
		}
	}
	return all
}

// systemFirewall is the firewall of this process's network namespace.
type systemFirewall struct{}

// Drops implements Firewall.
func (systemFirewall) Drops(ctx context.Context, packet firewall.Packet) ([]firewall.Chain, error) {
	return firewall.Find(ctx, packet)
}

// Counts implements Firewall.
func (systemFirewall) Counts(ctx context.Context, services []netstate.ServiceKey) (map[netstate.ServiceKey]reachability.Counts, error) {
	return reachability.ReadCounts(ctx, services)
}

// openService is the Opener of the network that this process is in.
func openService(ctx context.Context, from reachability.Prober, on reachability.Director, services []netstate.ServiceKey) ([]reachability.Result, error) {
	return from.Probe(ctx, on, services)
}
