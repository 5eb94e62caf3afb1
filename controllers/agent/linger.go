package agent

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

// lingerTracker keeps a service in the last hop for maxDirectorLag after its last pod has left the
// node, because directors may still send its traffic here.
type lingerTracker struct {
	// services holds the time at which each lingering service left the plan.
	services map[netstate.ServiceKey]time.Time
	// ports is that of the last table.
	ports netstate.ServicePorts
	// servers holds the last time at which each VirtualServer was in the applied plan.
	servers map[types.NamespacedName]time.Time
	// tunneled are the VIPs of current and lingering services that arrive through a tunnel.
	tunneled map[netip.Addr]struct{}
}

// buildTable records the change from applied to next. It returns the table for next plus the lingering
// services, the sorted VIPs that need a tunnel, and the time until the next expiry (0 if none).
func (l *lingerTracker) buildTable(
	applied, next nodeplan.Plan, now time.Time,
) (hop netstate.LastHop, tunneled []netip.Addr, wait time.Duration) {
	if l.services == nil {
		l.services = map[netstate.ServiceKey]time.Time{}
		l.servers = map[types.NamespacedName]time.Time{}
		l.ports = netstate.ServicePorts{}
	}
	for name := range applied.VirtualServers {
		l.servers[name] = now
	}
	for service := range applied.Services {
		l.services[service] = now
		l.ports.Set(service, applied.Ports[service])
	}
	maps.DeleteFunc(l.servers, func(_ types.NamespacedName, since time.Time) bool { return now.Sub(since) >= maxDirectorLag })
	// A new service may have a port range that includes a lingering port. The kernel would reject a table with
	// both, so the lingering service ends early.
	maps.DeleteFunc(l.services, func(service netstate.ServiceKey, since time.Time) bool {
		return now.Sub(since) >= maxDirectorLag || next.Overlaps(service, l.ports)
	})

	hop = netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: next.Services, Ports: maps.Clone(next.Ports)}
	for service := range next.Services {
		delete(l.services, service)
		hop.Delivered[service] = netstate.Present{}
	}
	wasTunneled := l.tunneled
	l.tunneled = maps.Clone(next.Tunneled)
	for service, since := range l.services {
		// A node without any rule for the VIP would route these packets back to the director. A service that is
		// delivered but has no pod drops or resets them instead.
		hop.Delivered[service] = netstate.Present{}
		hop.Ports.Set(service, l.ports[service])
		wait = soonest(wait, maxDirectorLag-now.Sub(since))
		if _, ok := wasTunneled[service.Key.Addr]; ok {
			l.tunneled[service.Key.Addr] = struct{}{}
		}
	}
	l.ports = maps.Clone(hop.Ports)
	return hop, slices.SortedFunc(maps.Keys(l.tunneled), netip.Addr.Compare), wait
}
