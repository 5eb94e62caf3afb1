package portcheck

import (
	"cmp"
	"maps"
	"net/netip"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// maxProbedPods is the size of the sample that stands for all pods of a port.
const maxProbedPods = 4

// checkedPorts returns the ports of a plan whose handshakes all appear under the VIP, which excludes NAT.
// It omits a service with several ports, of which servers often use only some.
func checkedPorts(desired plan.Desired) map[uint16]bool {
	ports := map[uint16]bool{}
	if len(desired.State.Guard) == 0 {
		return ports
	}
	for service := range desired.State.Services {
		policy := desired.Policy(service)
		excluded := policy.NoEjection || policy.SeveralPorts || policy.Proxied
		if service.Protocol == netstate.TCP && !excluded {
			ports[service.Port] = true
		}
	}
	for _, server := range desired.Translated() {
		if server.Service.Protocol == netstate.TCP {
			delete(ports, server.Service.Port)
		}
	}
	return ports
}

// podsToProbe returns a sample of the ready pods to whose own addresses a port is forwarded. Other
// servers may listen only on the VIP, so their refusal would prove nothing.
func podsToProbe(desired plan.Desired, port uint16) (pods []netip.AddrPort) {
	for key, pod := range desired.Delivered {
		_, unready := desired.Unready[key]
		inService := !unready && pod.Destination.Weight > 0
		onPort := key.Service.Protocol == netstate.TCP && key.Service.Port == port
		if inService && onPort && len(pods) < maxProbedPods {
			pods = append(pods, netip.AddrPortFrom(key.Addr, key.Port))
		}
	}
	return pods
}

// ownedRange is a port or a range of ports, with its VirtualServer.
type ownedRange struct {
	first, last uint16
	owner       types.NamespacedName
}

type ownedRanges map[ownedRange]bool

// tcpRanges reads the guard, because a service has only the first of its ports.
func tcpRanges(desired plan.Desired) ownedRanges {
	owners := map[netstate.ServicePort]types.NamespacedName{}
	for service, owner := range desired.Owners {
		owners[netstate.ServicePort{Protocol: service.Protocol, Number: service.Port}] = owner
	}
	ranges := ownedRanges{}
	for entry := range desired.State.Guard {
		service := cmp.Or(entry.For, netstate.ServicePort{Protocol: entry.Protocol, Number: entry.Port})
		if owner, found := owners[service]; found && entry.Protocol == netstate.TCP {
			ranges[ownedRange{entry.Port, max(entry.Port, entry.EndPort), owner}] = true
		}
	}
	return ranges
}

func (ranges ownedRanges) intersection(other ownedRanges) ownedRanges {
	both := ownedRanges{}
	for r := range ranges {
		if other[r] {
			both[r] = true // Only changed ranges need the search below.
			continue
		}
		for o := range other {
			overlap := ownedRange{max(r.first, o.first), min(r.last, o.last), r.owner}
			if r.owner == o.owner && overlap.first <= overlap.last {
				both[overlap] = true
			}
		}
	}
	return both
}

func (ranges ownedRanges) contain(port uint16) bool {
	for r := range ranges {
		if r.first <= port && port <= r.last {
			return true
		}
	}
	return false
}

// without returns the ranges that other lacks. It compares whole ranges.
func (ranges ownedRanges) without(other ownedRanges) ownedRanges {
	rest := maps.Clone(ranges)
	maps.DeleteFunc(rest, func(r ownedRange, _ bool) bool { return other[r] })
	return rest
}

// overlap reports whether a port is in both, regardless of its owner.
func (ranges ownedRanges) overlap(other ownedRanges) bool {
	for r := range ranges {
		for o := range other {
			if max(r.first, o.first) <= min(r.last, o.last) {
				return true
			}
		}
	}
	return false
}
