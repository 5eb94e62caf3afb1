package plan

import (
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// keepCounterparts drains the old IPVS service when a service changes between marked and unmarked.
// IPVS ties a connection to a destination of one service, so deleting the old service would end its
// connections.
//
// The old service gets no new connections, except those that other directors forward here. These
// carry no mark, and go to this node if it is a real server.
func (e *evaluation) keepCounterparts() {
	kept := map[netstate.ServiceKey]bool{}
	for key := range e.have.Destinations {
		if !e.isCounterpart(key.Service) || key.Service.Protocol == netstate.UDP || e.isIdle(key) {
			continue
		}
		if e.keepDraining(key, e.desired.Policy(counterpart(key.Service)).DrainTimeout) {
			kept[key.Service] = true
		}
	}
	for service := range kept {
		e.want.Services[service] = e.have.Services[service]
		if !service.Marked {
			e.addLocalDestination(service)
		}
	}
}

// addLocalDestination makes this node, if it is a real server, the only destination of an unmarked
// service that accepts new connections.
func (e *evaluation) addLocalDestination(service netstate.ServiceKey) {
	for _, own := range e.desired.Local {
		key := netstate.DestinationKey{Service: service, Addr: own, Port: service.Port}
		key.Service.Marked = true
		if destination, ok := e.desired.State.Destinations[key]; ok {
			key.Service = service
			e.want.Destinations[key] = netstate.Destination{Method: destination.Method, Weight: 1}
		}
	}
}

// isCounterpart reports whether the plan has replaced the service with its counterpart.
func (e *evaluation) isCounterpart(service netstate.ServiceKey) bool {
	_, desired := e.desired.State.Services[service]
	_, other := e.desired.State.Services[counterpart(service)]
	return !desired && other
}

// counterpart returns the same service with Marked inverted.
func counterpart(service netstate.ServiceKey) netstate.ServiceKey {
	service.Marked = !service.Marked
	return service
}
