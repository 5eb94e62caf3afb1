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
}

// Precedes orders filters by their harm, worst first, and then by their messages. The zero Filter is last.
func (f Filter) Precedes(other Filter) bool {
	return cmp.Or(cmp.Compare(f.rank(), other.rank()), cmp.Compare(f.Message, other.Message)) < 0
}

func (f Filter) rank() int {
	switch {
	case f == Filter{}:
		return 2
	case f.OnlyLocalClients:
		return 1
	default:
		return 0
	}
}
