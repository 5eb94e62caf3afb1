package telemetry

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// ConnectionsPath returns a director's Connections for the ConnectionQuery in the parameter "query", as JSON.
const ConnectionsPath = "/live/v1/connections"

// MaxConnections limits the lists in Connections.
const MaxConnections = 1000

// ConnectionQuery selects the connections that match one of the Selections and all other fields.
type ConnectionQuery struct {
	Selections     []Selection  `json:"selections"`
	Client         netip.Prefix `json:"client,omitzero"`
	MinIdleSeconds int          `json:"minIdleSeconds,omitempty"`
	// ByClient requests Connections.Clients.
	ByClient bool `json:"byClient,omitempty"`
}

// Connections lists established connections and UDP flows. kubectl lvs connections prints the union of all directors.
type Connections struct {
	// Connections has those with the shortest idle times, in ascending order.
	Connections []Connection `json:"connections"`
	// Total includes the connections that are not listed. Other counts those that are opening or closing.
	Total int `json:"total"`
	Other int `json:"other"`
	// Clients has the number of connections of the clients that have the most.
	Clients map[netip.Addr]int `json:"clients,omitempty"`
	// Incomplete means that any connection may be missing. A director has then Read only some of the Entries of its table.
	Incomplete bool  `json:"incomplete,omitempty"`
	Read       int64 `json:"read,omitempty"`
	Entries    int64 `json:"entries,omitempty"`
	// Gaps lists the data that was unavailable. Only the plugin sets it.
	Gaps []string `json:"gaps,omitempty"`
}

// Connection is an entry of the IPVS connection table.
type Connection struct {
	Client netip.AddrPort `json:"client"`
	Target
	// Server is the real server, or the node of a pod behind a node.
	Server netip.Addr `json:"server"`
	// Pod and Node name the server. Only the plugin sets them.
	Pod  string `json:"pod,omitempty"`
	Node string `json:"node,omitempty"`
	// IdleSeconds is the time since IPVS saw a packet. The flow cache can forward packets for one second more.
	IdleSeconds int `json:"idleSeconds"`
}

// Trim sorts the connections, and applies MaxConnections to them and to the clients.
func (c *Connections) Trim() {
	slices.SortFunc(c.Connections, func(a, b Connection) int {
		return cmp.Or(cmp.Compare(a.IdleSeconds, b.IdleSeconds), a.Client.Compare(b.Client), a.Compare(b.Target))
	})
	c.Connections = c.Connections[:min(len(c.Connections), MaxConnections)]
	for _, client := range c.RankedClients()[min(len(c.Clients), MaxConnections):] {
		delete(c.Clients, client)
	}
}

// RankedClients returns the keys of Clients, starting with the one that has the most connections.
func (c *Connections) RankedClients() []netip.Addr {
	return slices.SortedFunc(maps.Keys(c.Clients), func(a, b netip.Addr) int {
		return cmp.Or(cmp.Compare(c.Clients[b], c.Clients[a]), a.Compare(b))
	})
}
