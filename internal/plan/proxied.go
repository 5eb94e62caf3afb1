package plan

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// proxyHasEndpoint reports whether the cluster's proxy has an endpoint of the VIP's family. Without a
// ready one, it uses those that are terminating but still serving (KEP-1669).
func (r *resolver) proxyHasEndpoint(vs *parsed.VirtualServer) bool {
	return slices.ContainsFunc(r.serviceEndpoints(vs), func(e Endpoint) bool {
		return r.ofFamily(e.Addr) && (e.Ready || e.Serving && e.Terminating)
	})
}

// leaveToProxy preserves the kernel's state of proxied services. kube-proxy in ipvs mode programs
// the same IPVS services, and its destinations are recognized by their NAT method.
func (e *evaluation) leaveToProxy() {
	for key, service := range e.have.Services {
		if e.desired.Policy(key).Proxied {
			e.want.Services[key] = service
		}
	}
	for key, destination := range e.have.Destinations {
		if destination.Method == netstate.NAT && e.desired.Policy(key.Service).Proxied {
			e.want.Destinations[key] = destination
			delete(e.later.Draining, key)
		}
	}
}
