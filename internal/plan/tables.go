package plan

import "github.com/lvs-operator/lvs-operator/internal/netstate"

// ordered reports whether the service's hash table depends on the history of its destinations,
// which must then be the same on every director.
func (e *evaluation) ordered(service netstate.ServiceKey) bool {
	return e.desired.State.Services[service].Ordered()
}

// keepsPlace reports whether a failed server stays in the hash table at weight 0. For UDP it does
// not: a client with a fixed source port, such as syslog or RADIUS, refreshes its entry with each
// datagram and would never leave the failed server.
func (e *evaluation) keepsPlace(service netstate.ServiceKey) bool {
	return e.ordered(service) && service.Protocol != netstate.UDP
}

// keepTables sets LastWeight, which an Ordered scheduler uses for destinations at weight 0. It is
// the configured weight, or 1 if that is 0, so that all directors agree. A draining destination
// keeps its previous value.
func (e *evaluation) keepTables() {
	for key, destination := range e.want.Destinations {
		if !e.ordered(key.Service) {
			continue
		}
		destination.LastWeight = 0
		if destination.Weight == 0 {
			destination.LastWeight = e.lastWeight(key)
		}
		e.want.Destinations[key] = destination
	}
}

func (e *evaluation) lastWeight(key netstate.DestinationKey) uint32 {
	if desired, ok := e.desired.State.Destinations[key]; ok {
		return max(desired.Weight, desired.LastWeight, 1)
	}
	before := e.have.Destinations[key]
	return max(before.Weight, before.LastWeight)
}
