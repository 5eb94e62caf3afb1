package serverreach

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// maxHosts bounds the probes for one VIP.
const maxHosts = 8

// hostSet holds the lowest addresses among a VIP's hosts, so all directors probe the same ones.
type hostSet [maxHosts]netip.Addr

// hostsOf returns the hosts to which a plan sends new connections, whatever their health. It returns false if
// the plan needs none.
func hostsOf(d plan.Desired) (set hostSet, needed bool) {
	var hosts []netip.Addr
	for key, destination := range d.State.Destinations {
		if _, unready := d.Unready[key]; destination.Weight > 0 && !unready {
			hosts = append(hosts, cmp.Or(d.Nodes[key.Addr], key.Addr))
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	copy(set[:], slices.Compact(hosts))
	for _, server := range d.Servers {
		needed = needed || server.Reason == v1alpha1.ReasonNotAdjacent // Another director may have a route.
	}
	return set, needed || len(hosts) > 0
}

// presence returns the best presence among the hosts. It stops at the first that answers, so that the
// others are not probed. ARP replies no longer count after a host for which they were misleading.
func (s *hostSet) presence(watch func(netip.Addr) neighbor.Presence) neighbor.Presence {
	failure := neighbor.Absent
	unknown := !s[0].IsValid()
	for _, host := range s {
		if !host.IsValid() {
			break
		}
		switch presence := watch(host); {
		case presence == neighbor.Alive, presence == neighbor.Resolved && failure == neighbor.Absent:
			return presence
		case presence == neighbor.Unresponsive:
			failure = presence
		case presence == neighbor.Unknown:
			unknown = true
		}
	}
	if unknown && failure == neighbor.Absent {
		return neighbor.Unknown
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
