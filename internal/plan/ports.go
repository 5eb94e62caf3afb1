package plan

import (
	"cmp"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// targetPort returns the port on which the candidate receives connections to p, or why it has
// none. only means that p is the VirtualServer's only port of its protocol.
func (c *candidate) targetPort(p parsed.Port, only bool) (uint16, *admission.Denial) {
	switch {
	case !c.method.ChangesPorts || p.Fixed:
		return cmp.Or(c.port, p.Number), c.checkSamePort(p)
	case c.port != 0:
		return c.port, nil
	case p.Target != 0:
		return p.Target, nil
	case p.TargetName != "":
		return c.namedPort(p)
	case c.anyPort:
		return p.Number, nil
	}
	ports := c.portsNamedLike(p)
	if len(ports) == 0 {
		ports = c.portsOf(p, func(e endpointslice.Port) bool { return e.Number == p.Number || e.Number == 0 })
	}
	if len(ports) == 0 && only {
		ports = c.portsOf(p, func(endpointslice.Port) bool { return true })
	}
	switch numbers := endpointslice.Numbers(ports); len(numbers) {
	case 1:
		return cmp.Or(numbers[0], p.Number), nil
	case 0:
		return 0, admission.Deny(v1alpha1.ReasonServicePortMismatch,
			"no port of the Service's endpoint matches port %s by name or number; set its targetPort to a port of the pod", p)
	default:
		return 0, admission.Deny(v1alpha1.ReasonServicePortMismatch, "port %s is ambiguous, because the Service targets %s; set its targetPort",
			p, endpointslice.Describe(ports))
	}
}

// destinationKey returns the candidate's key in the service of a group of ports, and why it cannot
// receive their connections, if it cannot.
func (c *candidate) destinationKey(vs *parsed.VirtualServer, service netstate.ServiceKey, ports []parsed.Port, only bool) (netstate.DestinationKey, *admission.Denial) {
	key := netstate.DestinationKey{Service: service, Addr: c.addr}
	for _, p := range ports {
		port, mismatch := c.targetPort(p, only)
		if !p.Fixed {
			key.Port = cmp.Or(port, service.Port)
		}
		if mismatch != nil {
			return key, mismatch
		}
	}
	return key, checkTranslatable(vs, service, key.Port)
}

// checkSamePort excludes a candidate that does not listen on the port that clients connect to.
func (c *candidate) checkSamePort(p parsed.Port) *admission.Denial {
	if c.pod != nil && p.Remapped() {
		return admission.Deny(v1alpha1.ReasonServicePortMismatch,
			"port %s has a different targetPort, but the pod is reached by direct routing, which cannot change ports; use forwardingMethod Node", p)
	}
	if c.anyPort {
		return nil
	}
	ports := c.portsNamedLike(p)
	if len(ports) == 0 {
		ports = c.portsOf(p, func(endpointslice.Port) bool { return true })
	}
	switch {
	case slices.ContainsFunc(ports, func(e endpointslice.Port) bool { return e.Number == p.Number || e.Number == 0 }):
		return nil
	case len(ports) == 0:
		return admission.Deny(v1alpha1.ReasonServicePortMismatch, "the Service has no %s port, but clients connect to %s", p.Protocol, p)
	case p.Fixed:
		return admission.Deny(v1alpha1.ReasonServicePortMismatch, "the Service targets port %s, but clients connect to %s, and endPort and persistence.scope cannot change ports",
			endpointslice.Describe(ports), p)
	default:
		return admission.Deny(v1alpha1.ReasonServicePortMismatch, "the Service targets port %s, but clients connect to %s and direct routing cannot change ports",
			endpointslice.Describe(ports), p)
	}
}

// namedPort resolves a named targetPort among the Service's ports, then among the container ports.
func (c *candidate) namedPort(p parsed.Port) (uint16, *admission.Denial) {
	ports := c.portsOf(p, func(e endpointslice.Port) bool { return e.Name == p.TargetName })
	if c.pod != nil && len(ports) == 0 {
		for _, e := range c.pod.Ports {
			if e.Protocol == p.Protocol && e.Name == p.TargetName {
				ports = append(ports, e)
			}
		}
	}
	if numbers := endpointslice.Numbers(ports); len(numbers) > 0 {
		return cmp.Or(numbers[0], p.Number), nil
	}
	return 0, admission.Deny(v1alpha1.ReasonServicePortMismatch, "the pod has no %s port named %q, which is the targetPort of %s", p.Protocol, p.TargetName, p)
}

func (c *candidate) portsNamedLike(p parsed.Port) []endpointslice.Port {
	return c.portsOf(p, func(e endpointslice.Port) bool { return p.Name != "" && e.Name == p.Name })
}

// portsOf returns the matching EndpointSlice ports that p may target.
func (c *candidate) portsOf(p parsed.Port, match func(endpointslice.Port) bool) []endpointslice.Port {
	var found []endpointslice.Port
	for _, slice := range c.ports {
		for _, e := range slice {
			if match(e) && p.MayUse(e.Protocol, e.Name) {
				found = append(found, e)
			}
		}
	}
	return found
}
