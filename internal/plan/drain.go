package plan

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// drain keeps removed destinations at weight 0 until their last connection ends or the service's
// DrainTimeout expires. This applies to servers that were disabled, removed from the spec or are
// terminating, and to a sorry server that is no longer needed. It does not apply to failed servers,
// to UDP, or to a sorry server whose scheduler would refuse clients meanwhile.
//
// The start time is remembered as long as the destination is in the kernel, so that a failed
// removal does not restart the timeout.
//
// With a netstate.Ordered scheduler even an idle destination stays for the full timeout, so that
// all directors keep the same hash table.
func (e *evaluation) drain() {
	for key := range e.have.Destinations {
		if e.isRemoved(key) && (!e.isIdle(key) || e.ordered(key.Service)) {
			e.keepDraining(key, e.desired.Policy(key.Service).DrainTimeout)
		}
	}
}

// keepDraining keeps a destination at weight 0. It returns false if the timeout has expired.
func (e *evaluation) keepDraining(key netstate.DestinationKey, timeout time.Duration) bool {
	since, known := e.memory.Draining[key]
	if !known {
		since = e.now
	}
	e.later.Draining[key] = since
	if e.now.Sub(since) >= timeout {
		return false
	}
	destination := e.have.Destinations[key]
	destination.Weight = 0
	e.want.Destinations[key] = destination
	return true
}

// isRemoved reports whether a drainable destination has left a service that still exists.
func (e *evaluation) isRemoved(key netstate.DestinationKey) bool {
	_, stays := e.desired.State.Services[key.Service]
	_, desired := e.desired.State.Destinations[key]
	_, desiredWeight := e.want.Destinations[key] // the sorry server is never in desired.State
	sorry, _, _ := e.desired.sorryServer(key.Service)
	refuses := key == sorry && refusesAtZero(e.want.Services[key.Service])
	return stays && !desired && !desiredWeight && !refuses && key.Service.Protocol != netstate.UDP
}

// isIdle reports whether a destination is known to have no connections. Inactive connections count
// too: with DR the director sees only the client's packets, and a client that has sent FIN may
// still be downloading.
func (e *evaluation) isIdle(key netstate.DestinationKey) bool {
	connections, counted := e.have.Connections[key]
	return counted && connections == netstate.Connections{}
}
