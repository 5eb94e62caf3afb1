package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// For returns what the snapshot's key is to be like, and a Rejection for each
// VirtualServer of the snapshot that is refused, ordered by namespace and name;
// every other one is accepted. With nothing to serve the state is empty. That
// is so too while there is no DirectorPool: whoever asks decides how long what
// was served before stays.
//
// One bad VirtualServer never keeps another from being served. One with any
// refused claim is refused whole, and then claims nothing itself. A VIP belongs
// to the namespace of the oldest accepted VirtualServer that names it, and of
// two that claim one VIP, port and protocol the older serves, so that nobody
// takes over running traffic by creating an object. Those that are being
// deleted are as good as gone: they are neither served nor rejected.
func For(s Snapshot) (Desired, []Rejection) {
	desired := newDesired(s.Key)
	var rejections []Rejection
	admission := newAdmission(&s)
	sources := newSources(&s, admission)
	for _, vs := range oldestFirst(s.VirtualServers) {
		accepted, refused := admission.admit(vs)
		if refused != nil {
			rejections = append(rejections, Rejection{
				VirtualServer: types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name},
				Reason:        refused.reason,
				Message:       refused.message,
			})
			continue
		}
		if slices.Contains(accepted.addresses, s.Key.Addr) {
			desired.add(accepted, sources)
		}
	}
	desired.Links, desired.Local = sources.links(), sources.local()
	slices.SortFunc(rejections, func(a, b Rejection) int { return compareNames(a.VirtualServer, b.VirtualServer) })
	return desired, rejections
}

func newDesired(key netstate.Key) Desired {
	return Desired{
		Key:      key,
		State:    netstate.New(),
		Checks:   map[netstate.DestinationKey][]Check{},
		Owners:   map[netstate.ServiceKey]types.NamespacedName{},
		Policies: map[netstate.ServiceKey]*Policy{},
		Unready:  map[netstate.DestinationKey]string{},
		Servers:  map[netstate.DestinationKey]Server{},

		Delivered: map[netstate.DestinationKey]Delivered{},
		Nodes:     map[netip.Addr]netip.Addr{},
	}
}

// add puts in what the claim serves on the key's address.
func (d *Desired) add(c *claim, from *sources) {
	s := from.snapshot
	vip := s.Key.Addr
	address := netstate.Address{}
	if vip.Is4() && s.Source.Is4() {
		address.Source = s.Source
	}
	d.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: vip}] = address
	guarded, marked := s.guarded(), from.marked(c)
	if guarded {
		d.State.Guard[netstate.GuardKey{VIP: vip}] = netstate.Present{}
	}
	service := c.service
	service.PersistencePrefix = c.prefix6
	if vip.Is4() {
		service.PersistencePrefix = c.prefix4
	}
	from.findEndpoints(c)
	candidates := from.of(c)
	c.keepLastPods(candidates)
	if weighted, levels := c.forNodes(candidates); levels {
		service.Scheduler = weighted
	}
	sorry, problem := from.sorry(c)
	refused := c.refused(s)
	for _, p := range c.ports {
		key := netstate.ServiceKey{Key: s.Key, Protocol: p.protocol, Port: p.number, Marked: marked}
		d.State.Services[key] = service
		d.Owners[key] = c.name
		if guarded {
			d.State.Guard[netstate.GuardKey{VIP: vip, Protocol: p.protocol, Port: p.number}] = netstate.Present{}
		}
		if guarded && (c.proxied() || c.proxiesInternal) {
			d.State.Guard[netstate.GuardKey{VIP: vip, Protocol: p.protocol, Port: p.number, Proxied: c.proxied(), Internal: !c.proxied()}] = netstate.Present{}
		}
		for _, clients := range refused {
			d.State.Guard[netstate.GuardKey{VIP: vip, Protocol: p.protocol, Port: p.number, Refused: clients}] = netstate.Present{}
		}
		if marked {
			d.State.Guard[netstate.GuardKey{VIP: vip, Protocol: p.protocol, Port: p.number, Marked: true}] = netstate.Present{}
		}
		servers, weights := d.addDestinations(key, p, c, candidates, from)
		policy := c.policy.resolve(weights)
		policy.Sorry, policy.SorryProblem, policy.Proxied = sorry, problem, c.proxied()
		d.Policies[key] = &policy
		d.scale(servers, policy.Scale)
		d.gather(key, servers)
	}
}

// addDestinations puts in the real servers of a service, and returns those that are
// destinations, or are reached through one, with their weights.
func (d *Desired) addDestinations(
	service netstate.ServiceKey, p port, c *claim, candidates []*candidate, from *sources,
) (servers []netstate.DestinationKey, weights []uint32) {
	only := c.countOf(p.protocol) == 1
	_, levels := c.forNodes(candidates)
	for _, candidate := range candidates {
		listening, mismatch := candidate.listens(p, only)
		key := netstate.DestinationKey{Service: service, Addr: candidate.addr, Port: cmp.Or(listening, service.Port)}
		server := candidate.server()
		leaves := candidate.terminates() && service.Protocol != netstate.UDP
		if candidate.out() && !leaves {
			d.Servers[key] = server
			continue
		}
		if mismatch != nil {
			server.Reason, server.Message = mismatch.reason, mismatch.message
			d.Servers[key] = server
			continue
		}
		if server != candidate.written() {
			d.Servers[key] = server
		}
		// A UDP flow would never leave a server at weight 0.
		paused := candidate.keepsOpen && candidate.unready != "" && service.Protocol != netstate.UDP
		d.put(key, candidate.destination(c.service, levels, leaves || paused), candidate, leaves)
		servers = append(servers, key)
		if leaves {
			continue
		}
		weights = append(weights, candidate.destination(c.service, levels, false).Weight)
		if candidate.unready != "" {
			d.Unready[key] = candidate.unready
		}
		if checks := append(checksOf(c.checks, key, from.opens(candidate, p)), candidate.nodeChecks()...); len(checks) > 0 {
			d.Checks[key] = checks
		}
	}
	return servers, weights
}

// destination returns what the kernel is to have of a real server that is up. Levels says that
// all weigh the same, quiet that it gets no new connections whatever its state.
func (c *candidate) destination(of netstate.Service, levels, quiet bool) netstate.Destination {
	destination := netstate.Destination{Method: c.by.method, Weight: c.weight}
	if levels {
		destination.Weight = min(destination.Weight, 1)
	}
	if quiet || c.rests || c.state == v1alpha1.RealServerDrained {
		destination.Weight = 0
		if of.Ordered() {
			destination.LastWeight = c.weight
		}
	}
	return destination
}

// put puts in a destination, or a pod that is reached through its node.
func (d *Desired) put(key netstate.DestinationKey, destination netstate.Destination, of *candidate, leaving bool) {
	if !of.by.byNode {
		d.State.Destinations[key] = destination
		return
	}
	by := of.node
	if by.IsValid() && of.by.method == netstate.DR {
		by = netstate.DeliveryAddress(of.node)
		d.Nodes[by] = of.node
	}
	d.Delivered[key] = Delivered{By: by, Destination: destination, Leaving: leaving}
}

// countOf counts the ports of a protocol.
func (c *claim) countOf(protocol netstate.Protocol) int {
	count := 0
	for _, p := range c.ports {
		if p.protocol == protocol {
			count++
		}
	}
	return count
}

// scale multiplies the weights of a service's real servers.
func (d *Desired) scale(servers []netstate.DestinationKey, by uint32) {
	if by == 1 {
		return
	}
	for _, key := range servers {
		if destination, ok := d.State.Destinations[key]; ok {
			destination.Weight *= by
			d.State.Destinations[key] = destination
		} else if pod, ok := d.Delivered[key]; ok {
			pod.Destination.Weight *= by
			d.Delivered[key] = pod
		}
	}
}

// checksOf returns the probes of a destination. Direct says that the director itself sends to it by
// direct routing, so that a VIP can be opened on it: others are asked at their own address.
func checksOf(checks []check, key netstate.DestinationKey, direct bool) []Check {
	of := make([]Check, 0, len(checks))
	for _, check := range checks {
		target := health.Target{Type: check.kind, Addr: key.Addr, Port: cmp.Or(check.port, key.Port), Question: check.question}
		if check.kind.AsksHost() {
			target.Port = 0
		}
		switch {
		case check.kind == health.VIP && direct:
			target.Addr, target.Port, target.Server = key.Service.Key.Addr, key.Service.Port, netip.AddrPortFrom(key.Addr, key.Port)
		case check.kind == health.VIP:
			target.Type = health.TCP
		case check.at.IsValid():
			target.Addr, target.Server = check.at, netip.AddrPortFrom(key.Addr, key.Port)
		}
		of = append(of, Check{
			Name: check.name, Probe: health.Probe{Target: target, Schedule: check.schedule},
			InitiallyUp: check.initiallyUp, Weighs: check.weighs,
		})
	}
	return of
}

// Keys returns, in order, the keys that a VirtualServer has a part in, whether
// it is accepted or not. What is no address is left out.
func Keys(vs *v1alpha1.VirtualServer) []netstate.Key {
	keys := make([]netstate.Key, 0, len(vs.Spec.Addresses))
	for _, text := range vs.Spec.Addresses {
		if addr, err := parseAddr(string(text)); err == nil {
			keys = append(keys, netstate.Key{Addr: addr})
		}
	}
	slices.SortFunc(keys, netstate.Key.Compare)
	return slices.Compact(keys)
}

// Component returns, ordered by namespace and name, the VirtualServers that a
// key's plan depends on: those that name its address, those that name another
// address of one of them, and so on. Naming returns those that name an
// address; it is asked once for each address of the component and for no
// other, so what a plan costs does not grow with what else there is.
func Component(key netstate.Key, naming func(netip.Addr) []v1alpha1.VirtualServer) []v1alpha1.VirtualServer {
	var found []v1alpha1.VirtualServer
	known := map[types.NamespacedName]struct{}{}
	asked := map[netstate.Key]struct{}{}
	for next := []netstate.Key{key}; len(next) > 0; {
		current := next[0]
		next = next[1:]
		if _, done := asked[current]; done || !current.Addr.IsValid() {
			continue
		}
		asked[current] = struct{}{}
		for _, vs := range naming(current.Addr) {
			name := types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name}
			if _, done := known[name]; done {
				continue
			}
			known[name] = struct{}{}
			found = append(found, vs)
			next = append(next, Keys(&vs)...)
		}
	}
	slices.SortFunc(found, func(a, b v1alpha1.VirtualServer) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return found
}

func compareNames(a, b types.NamespacedName) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
