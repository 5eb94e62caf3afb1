package lasthop

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// staleFlows selects the conntrack entries to delete. Conntrack would otherwise keep a flow on its
// pod for as long as the client sends. It has an entry for each single port, and for the first port of
// each range.
type staleFlows map[netstate.ServiceKey]staleFilter

// staleFilter selects the stale flows of one service.
type staleFilter struct {
	// inverted selects the flows to all other pods instead of those to pods. It is set for UDP,
	// where a client with a fixed source port (syslog, RADIUS) never starts a new flow.
	inverted bool
	pods     map[netip.Addr]bool
}

func staleFlowsOf(hop netstate.LastHop) staleFlows {
	all := staleFlows{}
	for service := range hop.Delivered {
		for _, ports := range hop.Ports.Of(service) {
			if filter := newStaleFilter(ports.Protocol, hop.Services[service]); filter.inverted || len(filter.pods) > 0 {
				all[netstate.ServiceKey{Key: service.Key, Protocol: ports.Protocol, Port: ports.First}] = filter
			}
		}
	}
	return all
}

func newStaleFilter(protocol netstate.Protocol, backends netstate.Backends) staleFilter {
	// The pods behind a NodePort are unknown, so their flows must not count as stale.
	filter := staleFilter{inverted: protocol == netstate.UDP && (!backends.Node || backends.Diverted), pods: map[netip.Addr]bool{}}
	if filter.inverted {
		for _, pod := range backends.Preferred() {
			filter.pods[pod.Addr] = true
		}
	} else {
		for _, pod := range backends.Failed {
			filter.pods[pod] = true
		}
	}
	return filter
}

// grewSince reports whether flows may be stale that were not in the previous state, which is nil if
// unknown. Only pods that have received connections count: every new pod starts out unready, and
// dumping conntrack takes seconds on a busy node.
func (s staleFlows) grewSince(before *netstate.LastHop, usedPods map[netip.Addr]bool) bool {
	if before == nil {
		return len(s) > 0
	}
	previous := staleFlowsOf(*before)
	for service, filter := range s {
		more, less := filter.pods, previous[service].pods
		if filter.inverted {
			more, less = less, more
		}
		for pod := range more {
			if !less[pod] && usedPods[pod] {
				return true
			}
		}
	}
	return false
}

// matches reports whether a flow is stale. Once it is deleted, a UDP client moves to another pod
// and a TCP client gets a reset.
func (s staleFlows) matches(f flow) bool {
	filter, has := s[f.service]
	return has && f.replier != f.service.Key.Addr && filter.pods[f.replier] != filter.inverted
}
