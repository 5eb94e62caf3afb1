package telemetry

import "cmp"

// Filter is a reverse path filter in a node's firewall that drops IPv6 traffic. The zero value means none.
type Filter struct {
	// Message names the filter, the node, the traffic and the remedy.
	Message string `json:"message"`
	// Command lets the traffic pass.
	Command string `json:"command"`
	// OnlyLocalClients means that only the pods and processes of that node are affected, as clients.
	OnlyLocalClients bool `json:"onlyLocalClients,omitempty"`
	// Uncertain means that some or all of the traffic may pass.
	Uncertain bool `json:"uncertain,omitempty"`
}

// DropsAll reports whether the filter is known to drop the traffic of all clients on other hosts.
func (f Filter) DropsAll() bool { return f.rank() == 0 }

// Compare orders filters by their harm, worst first, and then by their messages. The zero Filter is last.
func (f Filter) Compare(other Filter) int {
	return cmp.Or(cmp.Compare(f.rank(), other.rank()), cmp.Compare(f.Message, other.Message))
}

// Precedes reports whether Compare puts f first.
func (f Filter) Precedes(other Filter) bool { return f.Compare(other) < 0 }

func (f Filter) rank() int {
	switch {
	case f == Filter{}:
		return 3
	case f.OnlyLocalClients:
		return 2
	case f.Uncertain:
		return 1
	default:
		return 0
	}
}
