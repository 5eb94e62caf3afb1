package plan

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// nodeOf returns the address of a pod's node and the forwarding method that reaches it, or why the
// node cannot forward to the pod.
func (r *resolver) nodeOf(pod *Pod, vs *parsed.VirtualServer) (netip.Addr, forwarding.Method, *admission.Denial) {
	if !r.snapshot.guarded() {
		return netip.Addr{}, forwarding.Node, admission.Deny(v1alpha1.ReasonNotAdjacent,
			"forwarding through the pod's node requires the guard; enable it in the DirectorPool")
	}
	if r.snapshot.Nodes == nil {
		return netip.Addr{}, forwarding.Node, nil
	}
	node, known := r.snapshot.Nodes[pod.Node]
	if !known || len(node.Addresses) == 0 {
		return netip.Addr{}, forwarding.Node, admission.Deny(v1alpha1.ReasonNotPrepared,
			"the agent on node %s has not reported the node's addresses; check that the agent is running", pod.Node)
	}
	addr, method, denial := r.routeToNode(pod.Node, node)
	if denial != nil {
		return netip.Addr{}, method, denial
	}
	if node.Problem != "" && vs.Selection.Nodes == nil {
		return netip.Addr{}, method, admission.Deny(v1alpha1.ReasonNotPrepared, "node %s: %s", pod.Node, node.Problem)
	}
	if !node.PortRanges && vs.HasFixedPorts() {
		return netip.Addr{}, method, admission.Deny(v1alpha1.ReasonNotPrepared, "the agent on node %s does not support endPort or persistence.scope; upgrade it", pod.Node)
	}
	if _, forwards := node.Forwards[vs.Name]; !forwards {
		return netip.Addr{}, method, admission.Deny(v1alpha1.ReasonNotPrepared, "the agent on node %s is not forwarding connections for this VirtualServer yet", pod.Node)
	}
	if _, reported := node.Pods[pod.UID]; !reported {
		return netip.Addr{}, method, admission.Deny(v1alpha1.ReasonNotPrepared, "the agent on node %s has not reported this pod yet", pod.Node)
	}
	return addr, method, nil
}

// routeToNode chooses direct routing for a node on the directors' network, and a tunnel otherwise.
func (r *resolver) routeToNode(name string, node Node) (netip.Addr, forwarding.Method, *admission.Denial) {
	if r.snapshot.hasRacks() {
		return r.routeAcrossRacks(name, node)
	}
	if addr := r.snapshot.adjacentAddress(node.Addresses); addr.IsValid() {
		return addr, forwarding.Node, r.checkUnique(r.snapshot.deliveryAddress(addr))
	}
	internal := r.internalIP(node)
	switch {
	case len(r.snapshot.Networks) == 0:
		return netip.Addr{}, forwarding.Node, admission.Deny(v1alpha1.ReasonNotAdjacent, "no director has reported its network yet")
	case r.hasDirector(name):
		// IPVS cannot tunnel to its own node.
		return netip.Addr{}, forwarding.NodeTunnel, admission.Deny(v1alpha1.ReasonNotAdjacent, "director %s has no address of the VIP's IP family on the directors' network", name)
	case !internal.IsValid():
		return netip.Addr{}, forwarding.NodeTunnel, admission.Deny(v1alpha1.ReasonNotAdjacent,
			"node %s is outside the directors' network and has no InternalIP of the VIP's IP family to tunnel to", name)
	default:
		return internal, forwarding.NodeTunnel, nil
	}
}

func (r *resolver) internalIP(node Node) netip.Addr {
	for _, addr := range node.Internal {
		if r.ofFamily(addr) && slices.Contains(node.Addresses, addr) {
			return addr
		}
	}
	return netip.Addr{}
}

func (r *resolver) checkUnique(delivery netip.Addr) *admission.Denial {
	if others := r.nodesAt(delivery); len(others) > 1 {
		return admission.Deny(v1alpha1.ReasonNotAdjacent,
			"the addresses of nodes %s differ only in the first 4 bits, which directors ignore; renumber one node", strings.Join(others, " and "))
	}
	return nil
}

// adjacentAddress returns a node's first address in the VIP's secondary network, or else of the VIP's
// family on the primary network, or else the zero Addr. Directors and agents both use it to decide
// whether a tunnel is needed.
func (s *Snapshot) adjacentAddress(node []netip.Addr) netip.Addr {
	if i := slices.Index(node, s.Key.Addr); i >= 0 {
		node = slices.Concat(node[:i], node[i+1:]) // The node is the VIP's previous owner.
	}
	at := slices.IndexFunc(node, s.besideVIP)
	if at < 0 {
		at = slices.IndexFunc(node, func(addr netip.Addr) bool { return addr.BitLen() == s.Key.Addr.BitLen() && s.onNetwork(addr) })
	}
	if at < 0 {
		return netip.Addr{}
	}
	return node[at]
}

// besideVIP reports whether an address shares a secondary network with the VIP.
func (s *Snapshot) besideVIP(addr netip.Addr) bool {
	return slices.ContainsFunc(s.SecondaryNetworks, func(network netip.Prefix) bool { return network.Contains(addr) && network.Contains(s.Key.Addr) })
}

// deliveryAddress returns the IPVS destination for a result of adjacentAddress.
func (s *Snapshot) deliveryAddress(node netip.Addr) netip.Addr {
	if s.besideVIP(node) {
		return netstate.SecondaryDeliveryAddress(node)
	}
	return netstate.DeliveryAddress(node)
}

// hasDirector reports whether a director of the pool runs on the node.
func (r *resolver) hasDirector(node string) bool {
	for _, name := range r.snapshot.Directors {
		if name == node {
			return true
		}
	}
	return false
}

// nodesAt returns the sorted names of the nodes that have the given netstate.DeliveryAddress.
func (r *resolver) nodesAt(addr netip.Addr) []string {
	if r.nodeNames == nil {
		r.nodeNames = map[netip.Addr][]string{}
		for name, node := range r.snapshot.Nodes {
			for _, own := range node.Addresses {
				used := r.snapshot.hasRacks() || r.snapshot.onNetwork(own) || r.snapshot.besideVIP(own)
				if to := r.deliveryAddress(node, own); used && !slices.Contains(r.nodeNames[to], name) {
					r.nodeNames[to] = append(r.nodeNames[to], name)
				}
			}
		}
		for _, names := range r.nodeNames {
			slices.Sort(names)
		}
	}
	return r.nodeNames[addr]
}

// excludeDirectors excludes real servers that are directors if any pod is reached through its node.
// The receiving node could not distinguish packets for itself from packets for its pods.
func (r *resolver) excludeDirectors(all []*candidate) {
	if !anyViaNode(all) {
		return
	}
	for _, c := range all {
		if !c.method.ViaNode && c.excluded == nil && r.isDirector(c.addr) {
			c.excluded = admission.Deny(v1alpha1.ReasonRealServerIsDirector,
				"%s is director %s, which cannot be a real server while pods of this VirtualServer are reached through their nodes", c.addr, r.snapshot.Directors[c.addr])
		}
	}
}

// schedulerFor returns the IPVS scheduler for the candidates. If any pod is reached through its
// node, rr and lc become wrr and wlc so that a node gets one share for each pod. In that case
// equalWeights is true, and each real server counts as weight 1.
func schedulerFor(vs *parsed.VirtualServer, candidates []*candidate) (scheduler string, equalWeights bool) {
	weighted, unweighted := map[string]string{"rr": "wrr", "lc": "wlc"}[vs.Service.Scheduler]
	if !unweighted || !anyViaNode(candidates) {
		return vs.Service.Scheduler, false
	}
	return weighted, true
}

func anyViaNode(candidates []*candidate) bool {
	return slices.ContainsFunc(candidates, func(c *candidate) bool { return c.method.ViaNode && !c.out() })
}

// nodeSchedule removes the pods of a dead node within 2 s. The probe itself takes at most 1.2 s to
// fail and its result is polled twice a second, so one failure is enough.
var nodeSchedule = health.Schedule{
	Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, RetryInterval: 500 * time.Millisecond,
	FailureThreshold: 1, SuccessThreshold: 1,
}

// remoteSchedule is for a node behind a router, where each attempt is a single round trip that may
// be lost. The third failure comes at most 1.7 s after the node's last reply.
var remoteSchedule = health.Schedule{
	Interval: 500 * time.Millisecond, Timeout: 350 * time.Millisecond, RetryInterval: 400 * time.Millisecond,
	FailureThreshold: 3, SuccessThreshold: 1,
}

// agentPort is the default port of the agent's metrics. A refused connection also proves that the
// node is up.
const agentPort = 7960

// nodeChecks returns the check of a delivered pod's node. The API server can take a minute to
// notice a dead node, and may itself be unavailable.
func (r *resolver) nodeChecks(vs *parsed.VirtualServer, c *candidate) []Check {
	if !c.node.IsValid() {
		return nil
	}
	probe := health.Probe{Target: health.Target{Type: health.Node, Addr: c.node}, Schedule: nodeSchedule}
	probed := c.delivery
	if c.method.Kernel == netstate.TUN {
		probed = c.node
		probe = health.Probe{Target: health.Target{Type: health.RemoteNode, Addr: c.node, Port: agentPort}, Schedule: remoteSchedule}
	}
	if r.snapshot.Nodes[c.pod.Node].DeliveryProbe {
		probe.Target.Server = netip.AddrPortFrom(probed, netstate.DeliveryProbePort)
	}
	return []Check{{Name: "node", InitiallyUp: true, Probe: probe, OnFailure: vs.Policy.OnNodeFailure}}
}
