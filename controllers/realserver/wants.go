package realserver

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const (
	// forgetting is how long a VIP stays beyond the deadline of the connections that
	// drain: for as long directors that lag behind may still send.
	forgetting = 60 * time.Second
	// defaultDrain is the API's default of drain.timeout.
	defaultDrain = 30 * time.Second
)

// wants are the pods that VirtualServers select and the VIPs that each is to
// have. A pod that only refused ones select has none.
type wants map[types.UID]Pod

// wantsOf decides which VIPs the pods of a node are to have, by Prepare, which is
// plan.Preparations.
//
// A VirtualServer selects pods of its own namespace, so those of namespaces that
// have no pod here are read only where they share an address with one that has:
// what is older may refuse it.
func wantsOf(w *world, prepare func(plan.Snapshot) map[types.UID][]netip.Addr) wants {
	all := wants{}
	for _, s := range w.components() {
		drains := drainsOf(s.VirtualServers)
		for uid, vips := range prepare(s) {
			more := Pod{UID: uid}
			for _, vip := range vips {
				more.VIPs = append(more.VIPs, VIP{Addr: vip, Linger: drains[vip] + forgetting})
			}
			all[uid] = merge(all[uid], more)
		}
	}
	for i := range w.planned {
		pod := &w.planned[i]
		if wanted, selected := all[pod.UID]; selected {
			wanted.Namespace, wanted.Name, wanted.HostNetwork = pod.Name.Namespace, pod.Name.Name, pod.HostNetwork
			wanted.own = pod.Addresses
			all[pod.UID] = wanted
		}
	}
	return all
}

// merge returns a pod that is to have what either says, for as long as the
// longer of both.
func merge(a, b Pod) Pod {
	lingers := map[netip.Addr]time.Duration{}
	for _, vip := range slices.Concat(a.VIPs, b.VIPs) {
		lingers[vip.Addr] = max(lingers[vip.Addr], vip.Linger)
	}
	merged := b
	merged.VIPs = nil
	for _, addr := range slices.SortedFunc(maps.Keys(lingers), netip.Addr.Compare) {
		merged.VIPs = append(merged.VIPs, VIP{Addr: addr, Linger: lingers[addr]})
	}
	return merged
}

// components returns a snapshot of each set of VirtualServers that share addresses and of
// which one may select a pod of the node. They are made once.
func (w *world) components() []plan.Snapshot {
	if w.snapshots != nil {
		return w.snapshots
	}
	populated, index := w.populated(), indexPods(w.planned)
	judged := map[types.NamespacedName]struct{}{}
	for i := range w.servers {
		vs := &w.servers[i]
		if _, ok := populated[vs.Namespace]; !ok || vs.Spec.PodSelector == nil && vs.Spec.ServiceName == "" {
			continue
		}
		keys := plan.Keys(vs)
		if _, done := judged[nameOf(vs)]; done || len(keys) == 0 {
			continue
		}
		s := w.snapshot(vs.Spec.DirectorPoolName, keys[0])
		for j := range s.VirtualServers {
			judged[nameOf(&s.VirtualServers[j])] = struct{}{}
		}
		s.Pods, s.Endpoints = index.of(s.VirtualServers, w.endpoints), w.endpoints
		w.snapshots = append(w.snapshots, s)
	}
	return w.snapshots
}

// snapshot returns what a node goes by that gives connections to its pods. Which nodes are to
// get none, and which directors have not started, is for directors to know.
func (w *world) snapshot(pool string, key netstate.Key) plan.Snapshot {
	of := w.cluster.WithoutWorkloads(w.site, pool, key)
	if w.all == nil {
		w.all = maps.Clone(of.Reserved)
		maps.Copy(w.all, w.reserved)
	}
	return plan.Snapshot{
		Key:             key,
		VirtualServers:  of.VirtualServers,
		Pool:            of.Pool,
		NamespaceLabels: of.NamespaceLabels,
		Reserved:        w.all,
		Directors:       of.Directors,
		Segment:         of.Segment,
		AddressClaims:   w.claims,
		ServiceDNAT:     slices.Contains(w.capabilities, v1alpha1.CapabilityServiceDNAT),
	}
}

// drainsOf returns for each VIP the longest time that connections to it may
// take to end.
func drainsOf(servers []v1alpha1.VirtualServer) map[netip.Addr]time.Duration {
	longest := map[netip.Addr]time.Duration{}
	for i := range servers {
		timeout := defaultDrain
		if drain := servers[i].Spec.Drain; drain != nil && drain.Timeout != nil {
			timeout = drain.Timeout.Duration
		}
		for _, key := range plan.Keys(&servers[i]) {
			longest[key.Addr] = max(longest[key.Addr], timeout)
		}
	}
	return longest
}

func nameOf(vs *v1alpha1.VirtualServer) types.NamespacedName {
	return types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name}
}

// has says whether a pod is to have the VIP.
func (all wants) has(uid types.UID, vip netip.Addr) bool {
	return slices.ContainsFunc(all[uid].VIPs, func(v VIP) bool { return v.Addr == vip })
}

// podVIP is one VIP of one pod.
type podVIP struct {
	pod types.UID
	vip VIP
}

// with returns a copy of all with some entries of previous added.
func (all wants) with(previous wants, entries []podVIP) wants {
	union := maps.Clone(all)
	for _, entry := range entries {
		pod := previous[entry.pod]
		pod.VIPs = []VIP{entry.vip}
		union[entry.pod] = merge(union[entry.pod], pod)
	}
	return union
}

// thatHave returns those pods that have some VIP: the others, such as pods that
// are gone, have none to lose.
func (all wants) thatHave(found map[types.UID]Report) wants {
	having := wants{}
	for uid, pod := range all {
		if len(found[uid].VIPs) > 0 {
			having[uid] = pod
		}
	}
	return having
}

// pods lists, in order, those that are to have VIPs.
func (all wants) pods() []Pod {
	var pods []Pod
	for _, pod := range all {
		if len(pod.VIPs) > 0 {
			pods = append(pods, pod)
		}
	}
	slices.SortFunc(pods, func(a, b Pod) int { return cmp.Compare(a.UID, b.UID) })
	return pods
}

// removals returns the VIPs that next lacks. The size of the removal is measured in pods.
func (all wants) removals(next wants) pendingRemovals[podVIP] {
	removed := pendingRemovals[podVIP]{kind: "pods"}
	for uid, pod := range all {
		before := len(removed.entries)
		for _, vip := range pod.VIPs {
			if !next.has(uid, vip.Addr) {
				removed.entries = append(removed.entries, podVIP{uid, vip})
			}
		}
		if len(pod.VIPs) > 0 {
			removed.total++
		}
		if len(removed.entries) > before {
			removed.affected++
		}
	}
	return removed
}
