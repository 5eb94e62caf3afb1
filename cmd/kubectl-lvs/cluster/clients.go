package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// maxClients is the length of a list of the busiest clients.
const maxClients = 20

// Forwarders returns the directors that may forward the VirtualServers' packets. That includes standbys, which receive them
// with BGP or after a takeover.
func (s *State) Forwarders(servers ...v1alpha1.VirtualServer) []Reporter {
	return slices.DeleteFunc(s.Reporters(servers...), func(r Reporter) bool {
		return r.Component == Agent || slices.ContainsFunc(s.Directors, func(d v1alpha1.Director) bool {
			return d.Name == r.Node && meta.IsStatusConditionFalse(d.Status.Conditions, v1alpha1.ConditionAlive)
		})
	})
}

// Clients has directors sample one selection after the other, and adds up the results. It reports whether any has responded.
func (c *Client) Clients(ctx context.Context, s *State, from []Reporter, selections []telemetry.Selection) (_ telemetry.Clients, responded bool) {
	loads, total, gaps := map[string]telemetry.Load{}, telemetry.Load{}, s.Gaps
	for _, selection := range selections {
		samples, _, more := requestAll[telemetry.Clients](ctx, c, s, from, queryRequest(telemetry.ClientsPath, selection))
		gaps = MergeGaps(gaps, more...)
		for _, sample := range samples {
			total, responded = total.Plus(sample.Total), true
			for _, client := range sample.Clients {
				loads[client.Address] = loads[client.Address].Plus(client.Load)
			}
		}
	}
	sum := telemetry.Busiest(loads, total, maxClients)
	sum.Gaps = gaps
	return sum, responded
}

// Connections returns the union of the directors' connections, and whether any has responded.
func (c *Client) Connections(ctx context.Context, s *State, from []Reporter, q telemetry.ConnectionQuery) (_ telemetry.Connections, responded bool) {
	lists, _, gaps := requestAll[telemetry.Connections](ctx, c, s, from, queryRequest(telemetry.ConnectionsPath, q))
	union := unionOf(lists)
	union.Incomplete = union.Incomplete || len(lists) < max(len(from), 1)
	union.Gaps = MergeGaps(union.Gaps, gaps...)
	return union, len(lists) > 0
}

func queryRequest(path string, query any) request {
	text, _ := json.Marshal(query) // The queries have only addresses, numbers and strings.
	return request{http.MethodGet, path, url.Values{"query": {string(text)}}, probeTimeout}
}

// unionOf counts a synced connection once. Its idle time is the shortest, which is that of the director that forwards it.
func unionOf(lists map[Reporter]telemetry.Connections) telemetry.Connections {
	type flow struct {
		client netip.AddrPort
		target telemetry.Target
	}
	flows, union := map[flow]telemetry.Connection{}, telemetry.Connections{Clients: map[netip.Addr]int{}}
	for reporter, list := range lists {
		for _, c := range list.Connections {
			if other, found := flows[flow{c.Client, c.Target}]; !found || c.IdleSeconds < other.IdleSeconds {
				flows[flow{c.Client, c.Target}] = c
			}
		}
		for client, count := range list.Clients {
			union.Clients[client] = max(union.Clients[client], count)
		}
		union.Total, union.Other = max(union.Total, list.Total), max(union.Other, list.Other)
		if list.Incomplete {
			union.Incomplete = true
			union.Gaps = append(union.Gaps, fmt.Sprintf("%s read %d of %d entries in the time allowed", reporter, list.Read, list.Entries))
		}
	}
	union.Connections = slices.AppendSeq([]telemetry.Connection{}, maps.Values(flows))
	union.Total = max(union.Total, len(flows))
	if len(union.Clients) > 0 {
		// Without connection sync, each director has only some of a client's connections.
		listed := map[netip.Addr]int{}
		for f := range flows {
			client := f.client.Addr()
			listed[client]++
			union.Clients[client] = max(union.Clients[client], listed[client])
		}
	}
	union.Trim()
	return union
}
