package flows

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

// podRole is a pod's address with its VIPs. A count is valid only for the role that the pod had during the dump.
type podRole struct{ pod, selected, finishing netip.Addr }

func roleOf(e netstate.Egress, pod netip.Addr) podRole {
	return podRole{pod, e.Pods[pod], e.Finishing[pod]}
}

func podsOf(e netstate.Egress) []netip.Addr {
	return slices.AppendSeq(slices.Collect(maps.Keys(e.Pods)), maps.Keys(e.Finishing))
}

func flowsFrom(pod netip.Addr) conntrack.Filter { return conntrack.Filter{Addr: pod, From: true} }

// podConnections has the pods whose flows a dump has read.
type podConnections map[podRole]netstate.PodConnections

// coveredBy returns empty counts for the pods whose flows a filter selects.
func coveredBy(filter conntrack.Filter, e netstate.Egress) podConnections {
	counts := podConnections{}
	for _, pod := range podsOf(e) {
		if role := roleOf(e, pod); filter.Covers(flowsFrom(pod)) {
			counts[role] = netstate.PodConnections{Finished: role.finishing.IsValid()}
		}
	}
	return counts
}

// add counts a flow that stays.
func (p podConnections) add(d *desired, f conntrack.Flow) {
	role, e := roleOf(d.egress, f.Source.Addr()), entry{Flow: f, desired: d}
	count, covered := p[role]
	if !covered {
		return
	}
	count.Finished = count.Finished && !e.isFinishing()
	if f.Established && e.lacksVIP() {
		count.WithoutVIP++
	}
	p[role] = count
}

// update records the result of a dump, and reports whether it differs.
func (p podConnections) update(found podConnections) (changed bool) {
	for role, count := range found {
		changed = changed || p[role] != count
		p[role] = count
	}
	return changed
}

func (p podConnections) dropOutdated(e netstate.Egress) {
	maps.DeleteFunc(p, func(role podRole, _ netstate.PodConnections) bool { return role != roleOf(e, role.pod) })
}

// ConnectionsOf returns the zero value until a dump has read the flows of a pod's address. Audits update it.
func (r *Reconciler) ConnectionsOf(pod netip.Addr) netstate.PodConnections {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pods[roleOf(r.desired.egress, pod)]
}
