package plan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// endpointKey tells endpoints apart. While a Service changes, one may be in two
// of its slices.
type endpointKey struct {
	addr netip.Addr
	pod  types.UID
}

// endpoint is what all entries of one say together.
type endpoint struct {
	Endpoint
	// ports are those of each entry's slice.
	ports [][]EndpointPort
}

// merged returns each endpoint once: with the ports of all its entries, as ready
// as the least ready of them and terminating if one says so.
func merged(all []Endpoint) map[endpointKey]*endpoint {
	once := make(map[endpointKey]*endpoint, len(all))
	for _, e := range all {
		key := endpointKey{e.Addr, e.Pod}
		known, again := once[key]
		if !again {
			once[key] = &endpoint{e, [][]EndpointPort{e.Ports}}
			continue
		}
		known.ports = append(known.ports, e.Ports)
		known.Ready, known.Serving = known.Ready && e.Ready, known.Serving && e.Serving
		known.Terminating = known.Terminating || e.Terminating
	}
	return once
}

// endpoints offers the endpoints of the Service. A pod that the podSelector
// selects too is a pod that it selects: its own word counts, and the Service's
// port does not.
func (s *sources) endpoints(c *claim, offer func(*candidate)) {
	if c.selection.service == "" {
		return
	}
	for _, e := range merged(s.serviceEndpoints(c)) {
		if !s.ofFamily(e.Addr) {
			continue
		}
		var next *candidate
		switch pod, believed := s.pods.behind(&e.Endpoint, c.name.Namespace); {
		case believed && c.selection.selects(pod):
			continue
		case believed:
			next = s.podCandidate(e.Addr, pod, c, e.ports)
		default:
			next = s.bareCandidate(&e.Endpoint, c)
		}
		// With publishNotReadyAddresses an endpoint is ready although it is not serving.
		next.ports, next.serving = e.ports, e.Serving || e.Ready
		next.keepsOpen = c.forService() && !refusesAtZero(c.service)
		if e.Terminating && next.leaving == "" {
			next.leaving = "the Service says that it is being deleted"
		}
		// A terminating endpoint is never ready. Its readiness is in the condition serving.
		if !e.Ready && (!e.Terminating || !e.Serving) {
			next.unready, next.rests = "the Service says that it is not ready", false
		}
		offer(next)
	}
}

// keepLastPods has a Service's pods serve on that are being deleted and still ready, while no other server
// can. kube-proxy does the same (KEP-1669). In a rolling update the old pod is deleted as soon as the new
// one is ready, which its node may tell a moment later.
func (c *claim) keepLastPods(candidates []*candidate) {
	if c.policy.sorry.IsValid() || slices.ContainsFunc(candidates, func(of *candidate) bool { return of.eagerness() == eager }) {
		return
	}
	for _, of := range candidates {
		if of.serving && of.terminates() {
			of.leaving, of.unready = "", ""
		}
	}
}

// serviceEndpoints returns what the Service's slices list, if the claim names one.
func (s *sources) serviceEndpoints(c *claim) []Endpoint {
	if c.selection.service == "" {
		return nil
	}
	return s.snapshot.Endpoints[types.NamespacedName{Namespace: c.name.Namespace, Name: c.selection.service}]
}

// behind returns the pod that the endpoint says it is, if that is true. Whoever
// may write EndpointSlices could name any.
func (i *podIndex) behind(e *Endpoint, namespace string) (*Pod, bool) {
	pod, known := i.byUID[e.Pod]
	if !known || pod.Name.Namespace != namespace || !slices.Contains(pod.Addresses, e.Addr) {
		return nil, false
	}
	return pod, true
}

// bareCandidate returns an endpoint that is no pod as a real server. It is judged
// as those that are written down are, but only it is left out: a Service's
// endpoints must not be able to take a VirtualServer down.
//
// One that says it is a pod and is not found to be one is left out whatever the
// DirectorPool allows. It need not be a lie: the pod may be gone already, or not
// be heard of yet, and then it is not known to have the VIP.
func (s *sources) bareCandidate(e *Endpoint, c *claim) *candidate {
	next := &candidate{addr: e.Addr, source: bare, uid: e.Pod, weight: defaultWeight, standing: newStanding(), by: directRouting}
	next.unready, next.rests = s.unready(e.Addr)
	c.drained.apply(e.Addr, &next.standing)
	switch {
	case e.Pod != "":
		next.left = refuse(v1alpha1.ReasonPodNotUsable, "the Service says that it is a pod, and no such pod runs in the namespace with the address %s", e.Addr)
	case e.Addr == c.policy.sorry:
		next.left = refuse(v1alpha1.ReasonRealServerNotAllowed, "endpoint %s is the sorry server", e.Addr)
	default:
		next.left = s.admission.checkRealServer("endpoint", e.Addr, c)
	}
	if next.left == nil {
		next.left = s.reachable(e.Addr, directRouting)
	}
	return next
}

// listens returns where the candidate answers for a port that clients connect to, or why it
// does not. Only says that clients connect to no other port of the protocol.
func (c *candidate) listens(p port, only bool) (uint16, *refusal) {
	if !c.by.changesPorts {
		return cmp.Or(c.port, p.number), c.keepsPort(p)
	}
	switch {
	case p.target != 0:
		return p.target, nil
	case p.targetName != "":
		return c.named(p)
	case c.anyPort:
		return p.number, nil
	}
	ports := c.meant(p)
	if len(ports) == 0 && only {
		ports = c.portsOf(p, func(EndpointPort) bool { return true })
	}
	switch numbers := numbersOf(ports); {
	case len(numbers) == 1:
		return cmp.Or(numbers[0], p.number), nil
	case len(numbers) == 0:
		return 0, refuse(v1alpha1.ReasonServicePortMismatch, "the Service has no port that is named or numbered as %s is; set its targetPort", p)
	default:
		return 0, refuse(v1alpha1.ReasonServicePortMismatch, "the Service sends to port %s, and %s is none of them; set its targetPort", describePorts(ports), p)
	}
}

// keepsPort says why the candidate does not serve the port that clients connect to, if so.
func (c *candidate) keepsPort(p port) *refusal {
	if c.pod != nil && (p.targetName != "" || p.target != 0 && p.target != p.number) {
		return refuse(v1alpha1.ReasonServicePortMismatch,
			"the targetPort of %s is another one, and the pod is on the directors' own network, where direct routing reaches it and changes no port", p)
	}
	if c.anyPort {
		return nil
	}
	ports := c.portsOf(p, func(e EndpointPort) bool { return p.name != "" && e.Name == p.name })
	if len(ports) == 0 {
		ports = c.portsOf(p, func(EndpointPort) bool { return true })
	}
	switch {
	case slices.ContainsFunc(ports, func(e EndpointPort) bool { return e.Number == p.number || e.Number == 0 }):
		return nil
	case len(ports) == 0:
		return refuse(v1alpha1.ReasonServicePortMismatch, "the Service has no %s port, and clients connect to %s", p.protocol, p)
	default:
		return refuse(v1alpha1.ReasonServicePortMismatch, "the Service sends to port %s, and clients connect to %s, which direct routing does not change",
			describePorts(ports), p)
	}
}

// meant returns the ports of the Service that have the port's name, or else its number.
func (c *candidate) meant(p port) []EndpointPort {
	if ports := c.portsOf(p, func(e EndpointPort) bool { return p.name != "" && e.Name == p.name }); len(ports) > 0 {
		return ports
	}
	return c.portsOf(p, func(e EndpointPort) bool { return e.Number == p.number || e.Number == 0 })
}

// named returns the port of the name that targetPort says: the Service's, or a container's.
func (c *candidate) named(p port) (uint16, *refusal) {
	ports := c.portsOf(p, func(e EndpointPort) bool { return e.Name == p.targetName })
	if c.pod != nil && len(ports) == 0 {
		for _, e := range c.pod.Ports {
			if e.Protocol == p.protocol && e.Name == p.targetName {
				ports = append(ports, e)
			}
		}
	}
	if numbers := numbersOf(ports); len(numbers) > 0 {
		return cmp.Or(numbers[0], p.number), nil
	}
	return 0, refuse(v1alpha1.ReasonServicePortMismatch, "it has no %s port with the name %q, which is the targetPort of %s", p.protocol, p.targetName, p)
}

// numbersOf returns the numbers of ports, each once and in order.
func numbersOf(ports []EndpointPort) []uint16 {
	numbers := make([]uint16, 0, len(ports))
	for _, e := range ports {
		numbers = append(numbers, e.Number)
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// portsOf returns those of the port's protocol that match.
func (c *candidate) portsOf(p port, match func(EndpointPort) bool) []EndpointPort {
	var found []EndpointPort
	for _, of := range c.ports {
		for _, e := range of {
			if match(e) && p.mayUse(e) {
				found = append(found, e)
			}
		}
	}
	return found
}

// describePorts returns ports as people write them, in order: 8080/TCP (http).
func describePorts(ports []EndpointPort) string {
	slices.SortFunc(ports, func(a, b EndpointPort) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Name, b.Name))
	})
	var texts []string
	for _, p := range slices.Compact(ports) {
		text := port{protocol: p.Protocol, number: p.Number}.String()
		if p.Name != "" {
			text += fmt.Sprintf(" (%s)", p.Name)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, " or ")
}
