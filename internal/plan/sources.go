package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// source is where a real server comes from. Of one address that comes from
// several the first counts: what is written down is meant, and a pod is held to
// more than a bare endpoint is.
type source uint8

const (
	static source = iota
	ofPod
	bare
)

// candidate is a real server of a VirtualServer on one VIP, before it is known
// of which service.
type candidate struct {
	addr netip.Addr
	// port is where it listens on whatever port clients connect to; 0 is that port.
	port   uint16
	source source
	// pod is nil if it is none, uid the one that it says it is.
	pod    *Pod
	uid    types.UID
	weight uint32
	standing
	// leaving says that it is being deleted, by whoever makes it.
	leaving string
	// serving says that its Service finds it ready, even if it is being deleted.
	serving bool
	// unready says why it gets no new connections for now. One that rests keeps those it
	// has: nothing is wrong with them.
	unready string
	rests   bool
	// keepsOpen means that its TCP and SCTP connections stay open while it is not ready or is
	// terminating, as they do behind kube-proxy.
	keepsOpen bool
	// anyPort says that it listens on whatever port clients connect to; else each
	// of ports says on which it does.
	anyPort bool
	ports   [][]EndpointPort
	// by is how connections get to it, node the address of its node if that is through it.
	by   forwarding
	node netip.Addr
	// left says why it is left out, if so.
	left *refusal
}

// out says that it is no destination, on whatever port.
func (c *candidate) out() bool {
	return c.left != nil || c.leaving != "" || c.state == v1alpha1.RealServerDisabled
}

// terminates reports whether the candidate is being deleted and keeps its open connections until
// it is gone, instead of for the drain timeout.
func (c *candidate) terminates() bool {
	return (c.by.byNode || c.keepsOpen) && c.leaving != "" && c.left == nil && c.state != v1alpha1.RealServerDisabled
}

// compare orders candidates of one address; the first is the one that counts. Two
// pods share an address if they are in their node's network, or if one was given
// it after the other: then the one that can serve does.
func (c *candidate) compare(other *candidate) int {
	return cmp.Or(
		cmp.Compare(c.source, other.source),
		compareBools(c.out(), other.out()),
		compareBools(c.unready != "", other.unready != ""),
		cmp.Compare(c.uid, other.uid),
	)
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	default:
		return 1
	}
}

// written returns what status shows of a real server of the spec of which there is nothing else to
// tell; the zero Server for one that comes from elsewhere.
func (c *candidate) written() Server {
	if c.source != static {
		return Server{}
	}
	return Server{Weight: c.weight, State: v1alpha1.RealServerEnabled}
}

// server returns what status shows of it.
func (c *candidate) server() Server {
	server := Server{Weight: c.weight, State: c.state, Why: c.why()}
	if c.pod != nil {
		server.Pod = c.pod.Name.Name
	}
	switch {
	case c.leaving != "":
		server.State, server.Why = v1alpha1.RealServerDisabled, c.leaving
	case c.left != nil && c.state != v1alpha1.RealServerDisabled:
		server.Reason, server.Message = c.left.reason, c.left.message
	}
	return server
}

// sources finds the real servers of the claims that were admitted.
type sources struct {
	snapshot  *Snapshot
	admission *admission
	pods      podIndex
	reached   map[netip.Addr]reached
	// ways are the interfaces by which pods behind a router answer the director's own pods.
	ways map[string]struct{}
	// standIns are the names of nodes by the addresses that stand for them.
	standIns map[netip.Addr][]string
}

func newSources(s *Snapshot, admission *admission) *sources {
	return &sources{snapshot: s, admission: admission, pods: indexPods(s.Pods), reached: map[netip.Addr]reached{}}
}

// of returns the real servers of a claim that are of the family of the
// snapshot's key, each address and port once and in order.
func (s *sources) of(c *claim) []*candidate {
	if c.proxied() {
		return nil
	}
	found := map[netip.AddrPort]*candidate{}
	offer := func(next *candidate) {
		where := netip.AddrPortFrom(next.addr, next.port)
		if known, ok := found[where]; !ok || next.compare(known) < 0 {
			found[where] = next
		}
	}
	s.static(c, offer)
	s.selected(c, offer)
	s.endpoints(c, offer)
	all := make([]*candidate, 0, len(found))
	for _, candidate := range found {
		all = append(all, candidate)
	}
	slices.SortFunc(all, func(a, b *candidate) int { return cmp.Or(a.addr.Compare(b.addr), cmp.Compare(a.port, b.port)) })
	all = limitServers(c, all)
	s.partDirectors(all)
	return all
}

// static offers what is written down. That it may be sent to is judged already.
func (s *sources) static(c *claim, offer func(*candidate)) {
	for _, server := range c.realServers {
		if !s.ofFamily(server.addr) {
			continue
		}
		next := &candidate{
			addr: server.addr, port: server.port, source: static, weight: server.weight, standing: newStanding(), anyPort: true, by: directRouting,
		}
		next.add(server.state, "the spec")
		c.drained.apply(server.addr, &next.standing)
		next.left = s.reachable(server.addr, directRouting)
		next.unready, next.rests = s.unready(server.addr)
		offer(next)
	}
}

func (s *sources) ofFamily(addr netip.Addr) bool {
	return addr.BitLen() == s.snapshot.Key.Addr.BitLen()
}

// reached is a Reach, or that nothing is known.
type reached struct {
	Reach
	known bool
}

func (s *sources) reach(addr netip.Addr) reached {
	if s.snapshot.Reach == nil {
		return reached{}
	}
	if before, asked := s.reached[addr]; asked {
		return before
	}
	reach, known := s.snapshot.Reach(addr)
	s.reached[addr] = reached{reach, known}
	return s.reached[addr]
}

// reachable says why the director cannot forward to the address, if so.
func (s *sources) reachable(addr netip.Addr, by forwarding) *refusal {
	reach := s.reach(addr)
	switch {
	case !by.adjacent:
		return nil
	case !reach.known:
		return nil
	case reach.Local && s.isDirector(addr):
		return nil
	case reach.Local:
		return refuse(v1alpha1.ReasonRealServerIsDirector, "%s is an address of the director's own node", addr)
	case reach.Gateway.IsValid():
		return refuse(v1alpha1.ReasonNotAdjacent, "%s is reached by gateway %s; direct routing needs it on a network of the director's own",
			addr, reach.Gateway)
	case reach.Link == "":
		return refuse(v1alpha1.ReasonNotAdjacent, "the director has no route to %s; direct routing needs it on a network of the director's own", addr)
	case s.isDirector(addr) && s.snapshot.Interface != "" && reach.Link != s.snapshot.Interface:
		return refuse(v1alpha1.ReasonNotAdjacent, "director %s is reached by %s and knows other directors by the announcement interface %s alone",
			s.snapshot.Directors[addr], reach.Link, s.snapshot.Interface)
	default:
		return nil
	}
}

// opens says whether the director can open a VIP on the candidate as its clients do: a TCP port, on the
// announcement interface. Another director would take the packet for a client's, and choose a server.
func (s *sources) opens(c *candidate, p port) bool {
	if c.by.byNode || p.protocol != netstate.TCP || s.isDirector(c.addr) {
		return false
	}
	reach := s.reach(c.addr)
	return reach.known && !reach.Local && reach.Link == s.snapshot.Interface
}

// sorry returns the sorry server of a claim, or what keeps it from being one.
func (s *sources) sorry(c *claim) (addr netip.Addr, problem string) {
	addr = c.policy.sorry
	if !addr.IsValid() || !s.ofFamily(addr) {
		return netip.Addr{}, ""
	}
	if left := s.reachable(addr, directRouting); left != nil {
		return netip.Addr{}, left.reason + ": " + left.message
	}
	return addr, ""
}

// answersBy notes by which interface the network plugin gets to a pod behind a router. It
// answers the director's own pods that way, from the VIP.
func (s *sources) answersBy(pod netip.Addr) {
	if reach := s.reach(pod); reach.known && !reach.Local && reach.Link != "" {
		if s.ways == nil {
			s.ways = map[string]struct{}{}
		}
		s.ways[reach.Link] = struct{}{}
	}
}

// links returns, in order, by which interfaces other than the announcement
// interface the node gets to what was asked for and is adjacent, or is behind a
// router. Those of real servers that wait to be prepared, drain or were disabled
// are among them: their connections are to go on, or begin at once.
func (s *sources) links() []string {
	var links []string
	for _, reach := range s.reached {
		if reach.known && !reach.Local && !reach.Gateway.IsValid() && reach.Link != "" && reach.Link != s.snapshot.Interface {
			links = append(links, reach.Link)
		}
	}
	for link := range s.ways {
		if link != s.snapshot.Interface {
			links = append(links, link)
		}
	}
	slices.Sort(links)
	return slices.Compact(links)
}
