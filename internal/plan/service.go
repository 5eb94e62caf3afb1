package plan

import "slices"

// This file holds the rules that apply only to the VirtualServers of Services of type
// LoadBalancer. They make a VIP behave as the Service does behind kube-proxy.

// forService reports whether the manager created the VirtualServer for its Service.
func (c *claim) forService() bool {
	return c.holder.Name != "" && c.holder.Name == c.selection.service
}

// reservePortNames keeps each port from falling back to an EndpointSlice port that belongs to
// another port of the Service. A pod that lacks a named targetPort must not get that port's
// connections on a different port.
func (c *claim) reservePortNames() {
	names := make(map[string]struct{}, len(c.ports))
	for i := range c.ports {
		names[c.ports[i].name] = struct{}{}
		c.ports[i].reserved = names
	}
}

// mayUse reports whether an EndpointSlice port can be the target of p.
func (p port) mayUse(e EndpointPort) bool {
	if e.Protocol != p.protocol {
		return false
	}
	if e.Name == p.name {
		return true
	}
	_, reserved := p.reserved[e.Name]
	return !reserved
}

// needsDNAT reports whether a Service's pod on the directors' network must be reached through
// its node. Direct routing changes neither address nor port, so it misses another targetPort, and
// a program in the host network that is bound to the node's address.
func (s *Snapshot) needsDNAT(c *claim, pod *Pod, ports [][]EndpointPort) bool {
	enabled := s.ServiceDNAT
	if s.Nodes != nil {
		enabled = s.Nodes[pod.Node].ServiceDNAT
	}
	if !enabled || !c.forService() || !s.guarded() {
		return false
	}
	return pod.HostNetwork || slices.ContainsFunc(ports, c.mapsPorts)
}

// mapsPorts reports whether an EndpointSlice gives one of the ports a different target port.
func (c *claim) mapsPorts(slice []EndpointPort) bool {
	targets := make(map[string]uint16, len(slice))
	for _, e := range slice {
		targets[e.Name] = e.Number
	}
	return slices.ContainsFunc(c.ports, func(p port) bool { return targets[p.name] != 0 && targets[p.name] != p.number })
}
