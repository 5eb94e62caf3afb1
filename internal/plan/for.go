package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
	"github.com/lvs-operator/lvs-operator/internal/plan/slowstart"
)

// For returns the desired state of the snapshot's VIP, and a Rejection for each VirtualServer that
// admission rejects, sorted by namespace and name. VirtualServers that are being deleted are
// ignored.
//
// The state is empty if no accepted VirtualServer uses the VIP or the DirectorPool does not exist.
// The caller decides how long the previous state then stays in the kernel.
func For(s Snapshot) (Desired, []Rejection) {
	desired := newDesired(s.Key)
	var rejections []Rejection
	admitter := s.Admitter()
	res := newResolver(&s, admitter)
	for _, vs := range admission.OldestFirst(s.VirtualServers) {
		accepted, denial := admitter.Admit(vs)
		if denial != nil {
			rejections = append(rejections, Rejection{VirtualServer: nameOf(vs), Reason: denial.Reason, Message: denial.Message})
			continue
		}
		if slices.Contains(accepted.Addresses, s.Key.Addr) {
			desired.add(accepted, res)
		}
	}
	desired.addGateway(&s)
	desired.addRouters(res)
	desired.Holders = s.ControlPlane.Transferable[s.Key.Addr]
	desired.RackNetwork = s.Topology().RackNetwork()
	desired.Links, desired.Local = res.links(), res.localAddresses()
	slices.SortFunc(rejections, func(a, b Rejection) int { return compareNames(a.VirtualServer, b.VirtualServer) })
	return desired, rejections
}

func newDesired(key netstate.Key) Desired {
	return Desired{Servers: map[netstate.DestinationKey]Server{}, Stored: Stored{
		Key:       key,
		State:     netstate.New(),
		Checks:    map[netstate.DestinationKey][]Check{},
		Owners:    map[netstate.ServiceKey]types.NamespacedName{},
		Policies:  map[netstate.ServiceKey]*Policy{},
		Unready:   map[netstate.DestinationKey]string{},
		Delivered: map[netstate.DestinationKey]Delivered{},
		Nodes:     map[netip.Addr]netip.Addr{},
	}}
}

// add adds the VirtualServer's services on the snapshot's VIP.
func (d *Desired) add(vs *parsed.VirtualServer, res *resolver) {
	s := res.snapshot
	vip := s.Key.Addr
	address := netstate.Address{}
	if vip.Is4() && s.LocalNode.Source.Is4() {
		address.Source = s.LocalNode.Source
	}
	d.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: vip}] = address
	guarded, marked := s.guarded(), res.marked(vs)
	if guarded {
		d.State.Guard[netstate.GuardKey{VIP: vip}] = netstate.Present{}
	}
	service := vs.Service
	service.PersistencePrefix = vs.PersistencePrefix(vip)
	res.resolveCheckEndpoints(vs)
	candidates := res.candidates(vs)
	// The choice of the scheduler ignores terminating pods. The last ones may have to stay in service, so they are
	// restored before that choice.
	keepLastPods(vs, candidates)
	service.Scheduler, _ = schedulerFor(vs, candidates)
	sorry, problem := res.sorryServer(vs)
	qualifiers, local := s.qualifiers(vs, marked), res.servesLocally(candidates, sorry)
	d.DummyUp = d.DummyUp || res.needsDummyUp(vs, candidates, sorry)
	for _, ports := range vs.PortGroups() {
		first := ports[0]
		// An IPVS service has one port, and its wildcard port 0 would force persistence and cover only one
		// protocol. A range, or several ports that share persistence, therefore becomes one marked service.
		key := netstate.ServiceKey{Key: s.Key, Protocol: first.Protocol, Port: first.Number, Marked: marked || first.Fixed || s.schedulesOnlySYN(vs, first.Protocol)}
		d.State.Services[key] = service
		d.Owners[key] = vs.Name
		if guarded {
			d.addGuardEntries(key, ports, qualifiers, local, s.LocalNode.HostPorts)
		}
		servers, weights := d.addDestinations(key, ports, vs, candidates, res)
		policy := resolvePolicy(&vs.Policy, weights)
		policy.Sorry = sorry
		policy.SorryProblem = problem
		policy.Proxied = vs.Proxied()
		policy.NoEndpoints = vs.Proxied() && parsed.Withdraws(s.Pool.Spec.BGP, vip) && !res.proxyHasEndpoint(vs)
		policy.NoEjection, policy.SeveralPorts = !s.ejects(vs) || first.Fixed, first.Fixed
		policy.setFloating(vs, s)
		policy.setRacks(s, candidates)
		policy.setHostMethod(vs, key, first)
		d.Policies[key] = &policy
		d.scale(servers, policy.Scale)
		d.addNodeDestinations(key, servers)
	}
}

// addDestinations adds the real servers of one service. It returns those that are destinations or
// delivered pods, and the weights that count toward the quorum.
func (d *Desired) addDestinations(
	service netstate.ServiceKey, ports []parsed.Port, vs *parsed.VirtualServer, candidates []*candidate, res *resolver,
) (servers []netstate.DestinationKey, weights []uint32) {
	only := vs.CountPorts(service.Protocol) == 1
	_, equalWeights := schedulerFor(vs, candidates)
	for _, candidate := range candidates {
		key, mismatch := candidate.destinationKey(vs, service, ports, only)
		server := candidate.server()
		leaves := candidate.keepsConnections()
		if service.Protocol == netstate.UDP {
			leaves = candidate.keepsUDPFlows(vs)
		}
		// A pod that lacks the port is never prepared by its agent. NotPrepared would send the user to the agent,
		// so the status names the missing port instead.
		explainedByPort := mismatch != nil && server.Reason == v1alpha1.ReasonNotPrepared
		if candidate.out() && !leaves && !explainedByPort {
			d.Servers[key] = server
			continue
		}
		if mismatch != nil {
			server.Reason, server.Message = mismatch.Reason, mismatch.Message
			d.Servers[key] = server
			continue
		}
		if server != candidate.implied() {
			d.Servers[key] = server
		}
		d.addPodNode(candidate)
		// The unready pod of a Service keeps its connections, so it stays at weight 0. A UDP flow has no end,
		// however, and would never leave such a pod. For UDP, the pod counts as down instead.
		paused := candidate.keepsOpen && candidate.unready != "" && service.Protocol != netstate.UDP
		d.put(key, candidate.destination(vs.Service, equalWeights, leaves || paused), candidate, leaves)
		servers = append(servers, key)
		// A terminating pod already has weight 0, and often stops listening before its work is done. A failed
		// check could then only end its open connections, so it gets no checks.
		if leaves {
			continue
		}
		weights = append(weights, candidate.destination(vs.Service, equalWeights, false).Weight)
		if candidate.unready != "" {
			d.Unready[key] = candidate.unready
		}
		checks := res.tolerateFullNode(candidate, res.checksOfPorts(vs, candidate, key, ports))
		checks = append(checks, res.nodeChecks(vs, candidate, service.Protocol)...)
		checks = append(checks, res.tunnelChecks(vs, candidate, service.Protocol)...)
		if len(checks) > 0 {
			d.Checks[key] = checks
		}
	}
	return servers, weights
}

// destination returns the IPVS destination of a healthy candidate. If equalWeights is set, the
// weight is at most 1; if quiesced is set, it is 0.
func (c *candidate) destination(service netstate.Service, equalWeights, quiesced bool) netstate.Destination {
	destination := netstate.Destination{Method: c.method.Kernel, Weight: c.weight}
	if equalWeights {
		destination.Weight = min(destination.Weight, 1)
	}
	if quiesced || c.quiesced || c.admin.State == v1alpha1.RealServerDrained {
		destination.Weight = 0
		if service.Ordered() {
			destination.LastWeight = c.weight
		}
	}
	return destination
}

// put records a candidate as a destination, or as a delivered pod.
func (d *Desired) put(key netstate.DestinationKey, destination netstate.Destination, c *candidate, leaving bool) {
	if !c.method.ViaNode {
		d.State.Destinations[key] = destination
		return
	}
	via := c.node
	if via.IsValid() && c.delivery.IsValid() {
		via = c.delivery
		d.Nodes[via] = c.node
	}
	d.Delivered[key] = Delivered{By: via, Destination: destination, Leaving: leaving}
}

// scale multiplies the weights of a service's real servers.
func (d *Desired) scale(servers []netstate.DestinationKey, factor uint32) {
	if factor == 1 {
		return
	}
	for _, key := range servers {
		if destination, ok := d.State.Destinations[key]; ok {
			destination.Weight *= factor
			d.State.Destinations[key] = destination
		} else if pod, ok := d.Delivered[key]; ok {
			pod.Destination.Weight *= factor
			d.Delivered[key] = pod
		}
	}
}

// Keys returns the VIPs of a VirtualServer, sorted, whether or not it is accepted. It skips invalid
// addresses.
func Keys(vs *v1alpha1.VirtualServer) []netstate.Key {
	addresses := parsed.Addresses(vs)
	keys := make([]netstate.Key, len(addresses))
	for i, addr := range addresses {
		keys[i].Addr = addr
	}
	return keys
}

func nameOf(vs *v1alpha1.VirtualServer) types.NamespacedName {
	return types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name}
}

func compareNames(a, b types.NamespacedName) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// resolvePolicy returns the Policy of a service whose real servers have the given unscaled weights.
func resolvePolicy(p *parsed.Policy, weights []uint32) Policy {
	resolved := Policy{
		Quiesce:      p.Quiesce,
		DrainTimeout: p.DrainTimeout,
		SlowStart:    p.SlowStart,
		Scale:        1,
		Overrule:     p.Overrule,
	}
	var sum uint64
	largest := max(p.MaxReportedWeight, 1)
	for _, weight := range weights {
		sum += uint64(weight)
		largest = max(largest, weight)
	}
	// IPVS weights are integers and usually 1, which leaves no room for a ramp. Schedulers that allow slow start
	// use only the ratios, so all weights are multiplied, as far as the largest one allows.
	if p.SlowStart > 0 {
		resolved.Scale = max(1, min(slowstart.Scale, parsed.MaxWeight/largest))
	}
	scale := uint64(resolved.Scale)
	resolved.Quorum = p.MinWeight * scale
	if p.Percent {
		resolved.Quorum = max(1, (sum*scale*p.MinWeight+99)/100)
	}
	resolved.Hysteresis = min(p.Hysteresis*scale, resolved.Quorum-1)
	return resolved
}

// Admitter returns a new Admitter for the snapshot's VirtualServers.
func (s *Snapshot) Admitter() *admission.Admitter {
	return admission.New(admission.Input{
		VirtualServers: s.VirtualServers, Pool: s.Pool, NamespaceLabels: s.NamespaceLabels,
		Reserved: s.Reserved, Directors: s.Directors, AddressClaims: s.AddressClaims,
		ControlPlane: s.ControlPlane.ControlPlane, Transferable: s.ControlPlane.Transferable,
	})
}
