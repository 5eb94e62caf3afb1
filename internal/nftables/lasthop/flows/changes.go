package flows

import (
	"net/netip"
	"reflect"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

// maxFilters limits the walks through the kernel's table for one change. Further filters are merged.
const maxFilters = 4

// filters select the flows that must be read. Each costs one walk.
type filters []conntrack.Filter

func (fs *filters) add(next conntrack.Filter) {
	for i, f := range *fs {
		sameEnd := f.Addr == next.Addr && f.From == next.From
		// Few flows of a node are translated, so one walk is cheaper than two.
		bothTranslated := f.DNAT && next.DNAT
		tooMany := len(*fs) >= maxFilters && f.Addr.Is4() == next.Addr.Is4()
		if f.Covers(next) || next.Covers(f) || sameEnd && f.Protocol == next.Protocol || bothTranslated || tooMany {
			*fs = slices.Delete(*fs, i, i+1)
			fs.add(f.Union(next))
			return
		}
	}
	*fs = append(*fs, next)
}

// addChanges adds the flows that a change may have made stale. A further pod on the node adds none.
func (fs *filters) addChanges(before, after *desired) {
	for key, s := range after.services {
		old := before.services[key]
		filter := conntrack.Filter{Addr: key.Key.Addr, Protocol: key.Protocol}
		if s.ports.First == s.ports.Last {
			filter.Port = key.Port
		}
		isUDP := key.Protocol == netstate.UDP
		startsToTranslate := s.hasTargets() && (!old.hasTargets() || old.ports != s.ports)
		losesLastPod := len(old.pods) > 0 && len(s.pods) == 0
		switch {
		case isUDP && startsToTranslate:
			fs.add(filter)
		case isUDP && s.losesBackend(old), losesLastPod, !isSubset(s.ended, old.ended):
			filter.DNAT = true
			fs.add(filter)
		}
	}
	fs.addEgressChanges(before.egress, after.egress)
}

// losesBackend reports whether a pod could have UDP flows in the old state, and can no longer.
func (s service) losesBackend(old service) bool {
	isLost := func(b netstate.Backend) bool {
		server := netip.AddrPortFrom(b.Addr, b.Port)
		return !includes(s.targets, server) && !includes(s.finishing, server)
	}
	// Directors may still choose a pod that is no target, so its flows are read again when it leaves.
	hasLeft := func(b netstate.Backend) bool { return !includes(s.pods, netip.AddrPortFrom(b.Addr, b.Port)) }
	closes := old.open && !s.open
	return closes || slices.ContainsFunc(slices.Concat(old.targets, old.finishing), isLost) || slices.ContainsFunc(old.pods, hasLeft)
}

func isSubset(part, whole []netip.Addr) bool {
	return !slices.ContainsFunc(part, func(addr netip.Addr) bool { return !slices.Contains(whole, addr) })
}

func (fs *filters) addEgressChanges(before, after netstate.Egress) {
	sameInternal := slices.Equal(before.Internal, after.Internal)
	for _, pods := range []map[netip.Addr]netip.Addr{before.Pods, after.Pods} {
		for pod, vip := range pods {
			sameSource := before.Pods[pod] == after.Pods[pod] && reflect.DeepEqual(before.Sources[vip], after.Sources[vip])
			if !sameSource || !sameInternal {
				fs.add(conntrack.Filter{Addr: pod, From: true})
			}
		}
	}
}

// addAudit adds the flows that packets can have made stale without a change.
func (fs *filters) addAudit(d *desired) {
	for key := range d.services {
		if key.Protocol == netstate.UDP {
			toVIP := conntrack.Filter{Addr: key.Key.Addr, Protocol: netstate.UDP}
			fs.addBothWays(toVIP)
		}
	}
	fs.addEgressChanges(netstate.Egress{}, d.egress)
}

func (fs *filters) addBothWays(f conntrack.Filter) {
	fs.add(f)
	f.From = true
	fs.add(f)
}
