package plan

import "github.com/lvs-operator/lvs-operator/internal/netstate"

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
