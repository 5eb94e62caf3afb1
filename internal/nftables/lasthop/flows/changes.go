package flows

import (
	"maps"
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
		// The kernel sends the flows of all IPv6 addresses for any of them.
		bothIPv6 := f.Addr.Is6() && next.Addr.Is6()
		sameAddr := f.Addr == next.Addr || bothIPv6
		sameEnd := sameAddr && f.From == next.From && f.Protocol == next.Protocol
		nested := f.Covers(next) || next.Covers(f)
		// Few flows of a node are translated, so one walk is cheaper than two.
		bothTranslated := f.DNAT && next.DNAT
		tooMany := len(*fs) >= maxFilters && f.Addr.BitLen() == next.Addr.BitLen()
		if nested || sameEnd || bothTranslated || tooMany {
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
		wasTranslated := old.hasTargets() && old.ports == s.ports
		startsToTranslate := s.hasTargets() && !wasTranslated
		losesLastPod := len(old.pods) > 0 && len(s.pods) == 0
		switch {
		// Clients may have been sending before the node had a pod. Their entries have no DNAT and would keep
		// bypassing the new rules, so this filter includes untranslated flows.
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
	sameSource := func(vip netip.Addr) bool { return reflect.DeepEqual(before.Sources[vip], after.Sources[vip]) }
	for _, pod := range slices.Concat(podsOf(before), podsOf(after)) {
		role := roleOf(after, pod)
		sameRules := sameInternal && sameSource(role.selected) && sameSource(role.finishing)
		if role != roleOf(before, pod) || !sameRules {
			fs.add(flowsFrom(pod))
		}
	}
	knowsMore := !after.Incomplete || !slices.Equal(before.Known, after.Known)
	if before.Incomplete && knowsMore {
		fs.add(conntrack.Filter{SNAT: true})
	}
	// The only pod's flow from a served port and a client's flow to that port can need the same addresses and
	// ports. If the client's entry were deleted first, its next packet would collide with the pod's outdated entry
	// again. The clients' filters therefore come second.
	for vip, source := range after.Sources {
		unchanged := sameSource(vip) && maps.Equal(before.Pods, after.Pods)
		if len(source.Served) > 0 && !unchanged {
			fs.add(conntrack.Filter{Addr: vip, Protocol: netstate.UDP, DNAT: true})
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
	if len(d.egress.Sources) > 0 {
		fs.add(conntrack.Filter{SNAT: true}) // A pod may have left while the node had neither an agent nor a table.
	}
}

func (fs *filters) addBothWays(f conntrack.Filter) {
	fs.add(f)
	f.From = true
	fs.add(f)
}
