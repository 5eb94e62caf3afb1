package netstate

import "slices"

// maglev is the scheduler that hashes a client to the same destination on every director with the
// same table (ip_vs_mh.c).
const maglev = "mh"

// Ordered reports whether the scheduler depends on the insertion order of destinations and on their
// last nonzero weights. Both must then be independent of a director's history: see Observation.Diff
// and Destination.LastWeight.
func (s Service) Ordered() bool { return s.Scheduler == maglev }

// Stateless reports whether directors with the same destinations and weights select the same one
// without knowing the connection. Persistence prevents that, because a template depends on which
// client of a network came first.
func (s Service) Stateless() bool { return s.Ordered() && s.Persistence == 0 }

// Diff extends the function Diff with the Moves that put the destinations of Ordered services into
// canonical order. It moves only those after the first missing or misplaced one, with their current
// values. Adds and Moves are interleaved in canonical order. A service whose order is unknown is
// not reordered.
func (o Observation) Diff(want State) []Op {
	return diff(o.State, want, o.moves(want))
}

func (o Observation) moves(want State) []step {
	servers := map[ServiceKey][]DestinationKey{}
	for k := range want.Destinations {
		_, exists := o.Services[k.Service]
		if exists && want.Services[k.Service].Ordered() && len(o.Order[k.Service]) > 0 {
			servers[k.Service] = append(servers[k.Service], k)
		}
	}
	var steps []step
	for service, desired := range servers {
		slices.SortFunc(desired, compareDestinations)
		// IPVS cannot insert a destination between two others, and another order changes some slots of the hash
		// table. All destinations after a new or misplaced one are therefore deleted and added again.
		for _, k := range desired[inPlace(o.Order[service], desired):] {
			if value, exists := o.Destinations[k]; exists {
				steps = append(steps, step{destinationIn, DestinationChange{Move, k, value}})
			}
		}
	}
	return steps
}

// inPlace returns the length of the longest prefix of desired that is a subsequence of order.
func inPlace(order, desired []DestinationKey) int {
	n := 0
	for _, k := range order {
		if n < len(desired) && k == desired[n] {
			n++
		}
	}
	return n
}
