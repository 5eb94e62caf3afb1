package programmer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Pods that are reached through their node share one IPVS destination, whose weight is the sum
// of its healthy pods' weights. An mh table depends on that weight, so directors exchange the
// health of each pod in addition to that of each destination.

// podRosters returns, for each netstate.Ordered service, the sorted pods that are reached
// through their nodes.
func podRosters(desired plan.Desired) map[netstate.ServiceKey]roster {
	all := map[netstate.ServiceKey]roster{}
	for key := range desired.Delivered {
		if desired.State.Services[key.Service].Ordered() {
			all[key.Service] = append(all[key.Service], key)
		}
	}
	for _, pods := range all {
		slices.SortFunc(pods, func(a, b netstate.DestinationKey) int {
			return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
		})
	}
	return all
}

// withPodHealth adds to the result of VerdictsIn which pods have no share of their node's weight
// in the kernel. It leaves out services whose report would exceed gossip.MaxServers.
func withPodHealth(reports []gossip.HealthReport, desired plan.Desired, have netstate.State, memory plan.Memory) []gossip.HealthReport {
	if len(reports) == 0 || len(desired.Delivered) == 0 {
		return reports
	}
	_, shares := desired.Single(netstate.Observation{State: have}, func(pod netstate.DestinationKey) bool {
		_, up := memory.FullWeight[pod]
		return up
	})
	byService := map[gossip.Service]roster{}
	for service, pods := range podRosters(desired) {
		byService[gossiped(service)] = pods
	}
	for i := range reports {
		pods := byService[reports[i].Service]
		down := make([]byte, (len(pods)+7)/8)
		if len(pods) == 0 || len(reports[i].Down)+len(down) > gossip.MaxServers/8 {
			continue
		}
		for n, pod := range pods {
			if shares.Destinations[pod].Weight == 0 {
				down[n/8] |= 1 << (n % 8)
			}
		}
		reports[i].Pods, reports[i].PodsDown = pods.hash(), strings.TrimRight(string(down), "\x00")
	}
	return reports
}

// PeerHealth returns the health of a plan's destinations and pods according to another
// director's reports. Pods are included only if that director has the same pods.
func PeerHealth(desired plan.Desired, report func(gossip.Service) (gossip.HealthReport, bool)) map[netstate.DestinationKey]health.Status {
	all := Understand(desired, report)
	for service, pods := range podRosters(desired) {
		r, known := report(gossiped(service))
		if !known || r.Pods != pods.hash() {
			continue
		}
		for n, pod := range pods {
			all[pod] = health.Up
			if n/8 < len(r.PodsDown) && r.PodsDown[n/8]>>(n%8)&1 != 0 {
				all[pod] = health.Down
			}
		}
	}
	return all
}

// podHealthByNode derives the health of pods that reported does not list from that of their
// nodes. All pods of a node that is down are down. A node that is up has at least one healthy
// pod: the own results stay if they agree with that, and otherwise all its pods are up.
func podHealthByNode(
	desired plan.Desired, reported map[netstate.DestinationKey]health.Status, own func(health.Probe) health.Status,
) map[netstate.DestinationKey]health.Status {
	byNode := map[netstate.DestinationKey][]netstate.DestinationKey{}
	for key, pod := range desired.Delivered {
		if _, listed := reported[key]; !listed {
			node := netstate.DestinationKey{Service: key.Service, Addr: pod.By, Port: key.Service.Port}
			byNode[node] = append(byNode[node], key)
		}
	}
	upHere := func(pod netstate.DestinationKey) bool {
		result, _ := desired.CombinedHealth(pod, own)
		return result == health.Up && desired.Delivered[pod].Destination.Weight > 0
	}
	derived := map[netstate.DestinationKey]health.Status{}
	for node, pods := range byNode {
		result, listed := reported[node]
		if !listed || result == health.Up && slices.ContainsFunc(pods, upHere) {
			continue
		}
		for _, pod := range pods {
			derived[pod] = result
		}
	}
	return derived
}
