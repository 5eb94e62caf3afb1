// Package ejection defines what plans share with passive failure detection (package passive): the
// servers that can be ejected, those that are, and the limit on them. Start with Set.Limit.
package ejection

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Server is a real server that gets new connections unless it is ejected.
type Server struct {
	Key netstate.DestinationKey
	// Path is how its connections appear. On a director, the pods of a node share one.
	Path   netstate.Path
	Checks []health.Probe
	// Pod means that the kubelet reports the server as ready, so its ejection times out.
	Pod bool
	// NeedsVIP means that the server is a host with direct routing, to which the operator does not add the VIP.
	NeedsVIP bool
}

// Address returns the server's own address and port.
func (s Server) Address() netip.AddrPort { return netip.AddrPortFrom(s.Key.Addr, s.Key.Port) }

// Service holds the servers of one TCP port of a VIP. It is never empty.
type Service []Server

// On returns the servers on a path.
func (s Service) On(path netstate.Path) (servers []Server) {
	for _, server := range s {
		if server.Path == path {
			servers = append(servers, server)
		}
	}
	return servers
}

// Ejection is the reason why a server gets no new connections.
type Ejection struct {
	Since time.Time
	// Cause is the error of the probe.
	Cause string
	// OfNode means that the server's node is silent. It may only be paused, so the server returns without a slow start.
	OfNode bool
}

// Node is a node that has stopped answering.
type Node struct {
	Name      string
	Addresses []netip.Addr
	Since     time.Time
}

// Set holds ejected servers.
type Set map[netstate.DestinationKey]Ejection

// Max returns how many of a service's servers may be ejected. The others then get at most twice
// their share of connections, and the last server always stays.
func Max(servers int) int { return servers / 2 }

// Limit returns the ejections that take effect, given the servers of one service that could get
// new connections. If others have failed since, the most recently ejected servers stay in service.
func (s Set) Limit(servers []netstate.DestinationKey) []netstate.DestinationKey {
	ejected := slices.DeleteFunc(slices.Clone(servers), func(key netstate.DestinationKey) bool { _, out := s[key]; return !out })
	slices.SortFunc(ejected, func(a, b netstate.DestinationKey) int {
		return cmp.Or(s[a].Since.Compare(s[b].Since), a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
	})
	return ejected[:min(len(ejected), Max(len(servers)))]
}
