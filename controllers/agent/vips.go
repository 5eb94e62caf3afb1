package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

const (
	// maxDirectorLag is how long a director with stale data may keep sending to a removed pod.
	maxDirectorLag = 60 * time.Second
	// defaultDrainTimeout is the API's default for drain.timeout.
	defaultDrainTimeout = 30 * time.Second
)

// vipSyncer passes the desired VIPs of pods to the agent, and delays mass removals.
type vipSyncer struct {
	// applied is the agent's current desired state. It is nil before the first sync.
	applied desiredPods
	guard   removal.Guard
}

// sync applies additions at once, and removals when the guard allows them. It returns how soon to
// sync again, or 0. The agent is updated even if sync returns an error.
func (s *vipSyncer) sync(ctx context.Context, agent Agent, desired desiredPods, observed observedPods, readLive liveReader, now time.Time) (time.Duration, error) {
	removed := s.removals(desired, observed)
	removed.listLive = func() (func(podVIP) bool, error) {
		in, err := readLive(ctx)
		if err != nil {
			return nil, fmt.Errorf("confirming the removal of VIPs from pods: %w", err)
		}
		live := desiredVIPs(in)
		return func(entry podVIP) bool { return live[entry.pod].has(entry.vip.Addr) }, nil
	}
	retained, wait, err := removed.retained(ctx, &s.guard, now)
	next := maps.Clone(desired)
	for _, entry := range retained {
		pod := s.applied[entry.pod]
		pod.VIPs = podstate.Union(next[entry.pod].VIPs, []podstate.VIP{entry.vip})
		next[entry.pod] = pod
	}
	if pods := next.withVIPs(); s.applied == nil || !reflect.DeepEqual(pods, s.applied.withVIPs()) {
		agent.SetDesired(pods)
	}
	s.applied = next
	return wait, err
}

type podVIP struct {
	pod types.UID
	vip podstate.VIP
}

// removals returns the applied VIPs that desired lacks. The size of the removal is measured in
// pods. A pod that is known to have no VIP, such as a deleted one, does not count.
func (s *vipSyncer) removals(desired desiredPods, observed observedPods) pendingRemovals[podVIP] {
	removed := pendingRemovals[podVIP]{kind: "pods"}
	for uid, pod := range s.applied {
		if len(pod.VIPs) == 0 || observed.runtimeErr == nil && len(observed.reports[uid].VIPs) == 0 {
			continue
		}
		before := len(removed.entries)
		for _, vip := range pod.VIPs {
			if !desired[uid].has(vip.Addr) {
				removed.entries = append(removed.entries, podVIP{uid, vip})
			}
		}
		removed.total++
		if len(removed.entries) > before {
			removed.affected++
		}
	}
	return removed
}

// desiredPods holds every pod that a VirtualServer selects. A pod that only rejected
// VirtualServers select has no VIPs.
type desiredPods map[types.UID]desiredPod

type desiredPod struct {
	podstate.Pod
	// podIPs are the addresses in the Pod's status.
	podIPs []netip.Addr
}

func desiredVIPs(in *inputs) desiredPods {
	desired := desiredPods{}
	for _, s := range in.snapshots {
		timeouts := drainTimeouts(s.VirtualServers)
		for uid, addrs := range plan.Preparations(s) {
			pod := desired[uid]
			for _, addr := range addrs {
				pod.VIPs = append(pod.VIPs, podstate.VIP{Addr: addr, Linger: timeouts[addr] + maxDirectorLag})
			}
			pod.UID, pod.VIPs = string(uid), podstate.Union(pod.VIPs)
			desired[uid] = pod
		}
	}
	for _, from := range in.planPods {
		if pod, selected := desired[from.UID]; selected {
			pod.Namespace = from.Name.Namespace
			pod.Name = from.Name.Name
			pod.HostNetwork = from.HostNetwork
			pod.podIPs = from.Addresses
			desired[from.UID] = pod
		}
	}
	return desired
}

// drainTimeouts returns the longest drain timeout of each VIP.
func drainTimeouts(servers []v1alpha1.VirtualServer) map[netip.Addr]time.Duration {
	longest := map[netip.Addr]time.Duration{}
	for i := range servers {
		timeout := defaultDrainTimeout
		if drain := servers[i].Spec.Drain; drain != nil && drain.Timeout != nil {
			timeout = drain.Timeout.Duration
		}
		for _, key := range plan.Keys(&servers[i]) {
			longest[key.Addr] = max(longest[key.Addr], timeout)
		}
	}
	return longest
}

// withVIPs returns the pods that have VIPs, sorted by UID.
func (d desiredPods) withVIPs() (pods []podstate.Pod) {
	for _, pod := range d {
		if len(pod.VIPs) > 0 {
			pods = append(pods, pod.Pod)
		}
	}
	slices.SortFunc(pods, func(a, b podstate.Pod) int { return cmp.Compare(a.UID, b.UID) })
	return pods
}

func (p desiredPod) has(addr netip.Addr) bool {
	return slices.ContainsFunc(p.VIPs, func(vip podstate.VIP) bool { return vip.Addr == addr })
}

func (p desiredPod) vipAddresses() []netip.Addr {
	addrs := make([]netip.Addr, len(p.VIPs))
	for i, vip := range p.VIPs {
		addrs[i] = vip.Addr
	}
	return addrs
}
