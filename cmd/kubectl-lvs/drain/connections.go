package drain

import (
	"cmp"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// cacheDelay is how long the flow cache forwards a flow's packets without IPVS.
const cacheDelay = time.Second

// Selection selects the subject's connections on a port. For a pod behind a node, those are all connections to the node.
// The result has no Servers if the port does not use the subject.
func (s *Subject) Selection(port *overview.Port) telemetry.Selection {
	selection := telemetry.Selection{VIP: port.VIP, Ports: port.AllRanges()}
	for _, server := range port.Servers {
		if destination := cmp.Or(server.Via, server.Address.Addr()); s.matches(port, &server) && !slices.Contains(selection.Servers, destination) {
			selection.Servers = append(selection.Servers, destination)
		}
	}
	return selection
}

// Remaining describes the connections for which a drain waits.
type Remaining struct {
	// Selections is empty if there are none, or while the subject still gets new ones.
	Selections []telemetry.Selection
	// direct counts those that IPVS knows by their real server, and not only by its node.
	direct    int
	uncounted bool
}

// Remaining returns the connections that Progress counts.
func (s *Subject) Remaining(o *overview.Overview) (r Remaining) {
	for i := range o.Ports {
		port, left := &o.Ports[i], false
		for _, server := range port.Servers {
			if !s.matches(port, &server) {
				continue
			}
			if usable(&server) {
				return Remaining{}
			}
			count := established(o, port, &server)
			left, r.uncounted = left || count > 0, r.uncounted || !isCounted(port, &server)
			if !server.Via.IsValid() {
				r.direct += int(count)
			}
		}
		if left {
			r.Selections = append(r.Selections, s.Selection(port))
		}
	}
	return r
}

// AreSilent reports whether a listing of the Selections proves that all have been silent for a positive time. A listing can
// miss a handshake, or an entry next to one that expires, so it must also have as many as the directors have counted.
// The connections that only an agent counts pass as silent, because conntrack keeps those of vanished clients for days.
func (r Remaining) AreSilent(list *telemetry.Connections, idle time.Duration) bool {
	if idle <= 0 || len(r.Selections) == 0 || r.uncounted || list.Incomplete || list.Total < r.direct {
		return false
	}
	return !slices.ContainsFunc(list.Connections, func(c telemetry.Connection) bool {
		return time.Duration(c.IdleSeconds)*time.Second < idle+cacheDelay
	})
}
