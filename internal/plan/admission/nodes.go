package admission

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// checkNodePorts rejects a VirtualServer that would reach or probe a port of nodes without a grant.
func (a *Admitter) checkNodePorts(vs *parsed.VirtualServer) *Denial {
	if vs.Selection.Nodes == nil {
		if checksAPIServer(vs) {
			return Deny(v1alpha1.ReasonInvalid, "a health check of type APIServer requires nodeSelector")
		}
		return nil
	}
	if slices.ContainsFunc(vs.Ports, func(p parsed.Port) bool { return p.TargetName != "" }) {
		return Deny(v1alpha1.ReasonInvalid, "with nodeSelector, targetPort must be a number")
	}
	if slices.ContainsFunc(vs.Checks, func(c parsed.Check) bool { return c.Service != "" || c.Endpoint.IsValid() }) {
		return Deny(v1alpha1.ReasonInvalid, "http.endpoint cannot be combined with nodeSelector")
	}
	if a.isControlPlane(vs) {
		return nil
	}
	problem := "nodes"
	for _, grant := range a.allowance(vs.Name.Namespace).nodes {
		problem = missingFrom(grant, vs)
		if problem == "" {
			return nil
		}
	}
	return Deny(v1alpha1.ReasonRealServerNotAllowed, "DirectorPool %q does not allow %s in namespace %s; change nodes in the pool's spec.allow",
		a.in.Pool.Name, problem, vs.Name.Namespace)
}

// GrantedNodes returns a function that reports whether a node is granted to an accepted VirtualServer. Other nodes
// are ignored: labeling one must not take a VIP down, and a tenant must learn nothing about them.
func (a *Admitter) GrantedNodes(vs *parsed.VirtualServer) func(labels.Set) bool {
	var granted []labels.Selector
	for _, grant := range a.allowance(vs.Name.Namespace).nodes {
		if selector, err := metav1.LabelSelectorAsSelector(&grant.Selector); err == nil && missingFrom(grant, vs) == "" {
			granted = append(granted, selector)
		}
	}
	return func(node labels.Set) bool {
		return a.isControlPlane(vs) && node.Has(v1alpha1.LabelControlPlane) ||
			slices.ContainsFunc(granted, func(s labels.Selector) bool { return s.Matches(node) })
	}
}

func checksAPIServer(vs *parsed.VirtualServer) bool {
	return slices.ContainsFunc(vs.Checks, func(c parsed.Check) bool { return c.Type == health.APIServer })
}

// missingFrom names something that a VirtualServer needs and a grant lacks, or returns "".
func missingFrom(grant *v1alpha1.NodeGrant, vs *parsed.VirtualServer) string {
	if checksAPIServer(vs) && grant.APIServerCheck != v1alpha1.PermissionAllowed {
		return "health checks of type APIServer"
	}
	for _, needed := range nodePorts(vs) {
		covers := func(p v1alpha1.GrantedPort) bool {
			granted := parsed.GrantedRange(p)
			return granted.Contains(needed.Protocol, needed.First) && granted.Contains(needed.Protocol, needed.Last)
		}
		if !slices.ContainsFunc(grant.Ports, covers) {
			return "port " + needed.String() + " of nodes"
		}
	}
	return ""
}

// nodePorts returns the ports that connections and health checks reach.
func nodePorts(vs *parsed.VirtualServer) (ports []netstate.PortRange) {
	for _, p := range vs.Ports {
		first := cmp.Or(p.Target, p.Number)
		ports = append(ports, netstate.PortRange{Protocol: p.Protocol, First: first, Last: max(first, p.End)})
		for _, check := range vs.Checks {
			if probed := cmp.Or(check.Port, first); !check.Type.Portless() {
				ports = append(ports, netstate.PortRange{Protocol: check.Protocol, First: probed, Last: probed})
			}
		}
	}
	return ports
}
