package parsed

import (
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ForService reports whether the manager created the VirtualServer for its Service.
func (vs *VirtualServer) ForService() bool {
	return vs.Holder.Name != "" && vs.Holder.Name == vs.Selection.Service
}

// reservePortNames keeps each port from falling back to an EndpointSlice port that belongs to
// another port of the Service. A pod that lacks a named targetPort must not get that port's
// connections on a different port.
func (vs *VirtualServer) reservePortNames() {
	names := make(map[string]struct{}, len(vs.Ports))
	for i := range vs.Ports {
		names[vs.Ports[i].Name] = struct{}{}
		vs.Ports[i].reserved = names
	}
}

// MayUse reports whether the EndpointSlice port with this protocol and name can be the target of p.
func (p Port) MayUse(protocol netstate.Protocol, name string) bool {
	_, reserved := p.reserved[name]
	return protocol == p.Protocol && (name == p.Name || !reserved)
}
