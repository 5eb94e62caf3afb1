package hosts

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// maxHosts bounds the probes for one VIP.
const maxHosts = 8

// hostSet describes the hosts of a VIP.
type hostSet struct {
	// lowest has the lowest addresses, so all directors probe the same ones. The ports are for Table.Watch.
	lowest [maxHosts]netip.AddrPort
	// noRoute means that the plan has excluded a host to which this director should have a route.
	noRoute bool
}

// hostsOf returns the hosts to which a plan sends new connections, whatever their health. It returns false if
// the plan needs none.
func hostsOf(d plan.Desired) (set hostSet, needed bool) {
	var hosts []netip.AddrPort
	for key, destination := range d.State.Destinations {
		if _, unready := d.Unready[key]; destination.Weight == 0 || unready {
			continue
		}
		host := netip.AddrPortFrom(key.Addr, cmp.Or(key.Port, key.Service.Port))
		if node, found := d.Nodes[key.Addr]; found {
			host = netip.AddrPortFrom(node, 0) // Its health check sends the TCP probes.
		}
		hosts = append(hosts, host)
	}
	slices.SortFunc(hosts, netip.AddrPort.Compare)
	copy(set.lowest[:], slices.CompactFunc(hosts, func(a, b netip.AddrPort) bool { return a.Addr() == b.Addr() }))
	for key, server := range d.Servers {
		if server.Reason == v1alpha1.ReasonNotAdjacent {
			needed = true // Another director may have a route.
			set.noRoute = set.noRoute || !d.Policy(key.Service).RackBound
		}
	}
	return set, needed || len(hosts) > 0
}

// reach returns the best reach among the hosts. It stops at the first that answers, so that the
// others are not probed. ARP replies no longer count after a host for which they were misleading.
func (s *hostSet) reach(watch func(netip.AddrPort) Reach) Reach {
	failure := Unreachable
	unknown := !s.lowest[0].IsValid() && !s.noRoute
	for _, host := range s.lowest {
		if !host.IsValid() {
			break
		}
		switch reach := watch(host); {
		case reach == Reached, reach == Resolved && failure == Unreachable:
			return reach
		case reach == Silent:
			failure = reach
		case reach == Unknown:
			unknown = true
		}
	}
	if unknown && failure == Unreachable {
		return Unknown
	}
	return failure
}

// index groups VIPs by their hosts, because many share them.
type index struct {
	hosts map[netip.Addr]hostSet
	vips  map[hostSet]map[netip.Addr]struct{}
}

func (x *index) update(vip netip.Addr, d plan.Desired) {
	if before, found := x.hosts[vip]; found {
		delete(x.hosts, vip)
		delete(x.vips[before], vip)
		if len(x.vips[before]) == 0 {
			delete(x.vips, before)
		}
	}
	if set, needed := hostsOf(d); needed {
		if x.vips[set] == nil {
			x.vips[set] = map[netip.Addr]struct{}{}
		}
		x.hosts[vip] = set
		x.vips[set][vip] = struct{}{}
	}
}
