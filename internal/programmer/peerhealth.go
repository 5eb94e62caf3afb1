package programmer

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// With an Ordered scheduler (mh, Maglev hashing), all directors must give each destination the same
// weight, or their hash tables differ. Standbys therefore use the health that the active director gossips.
// Pods that are reached through their node share one destination, whose weight is the sum of its
// healthy pods, so reports cover those pods as well. The report on a floating service names its chosen server.

// serverList is a sorted list of one service's destinations, or of its pods in
// plan.Desired.Delivered. A report identifies the list by its hash, and each server by its position.
type serverList []netstate.DestinationKey

// listsOf groups the keys of servers by service, for the shared services of a plan.
func listsOf[V any](desired plan.Desired, servers map[netstate.DestinationKey]V) map[netstate.ServiceKey]serverList {
	lists := map[netstate.ServiceKey]serverList{}
	for key := range servers {
		if isShared(desired, key.Service) {
			lists[key.Service] = append(lists[key.Service], key)
		}
	}
	for _, list := range lists {
		slices.SortFunc(list, func(a, b netstate.DestinationKey) int {
			return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
		})
	}
	return lists
}

// hash is part of the gossip protocol and must not change between versions.
func (l serverList) hash() uint64 {
	h := fnv.New64a()
	for _, server := range l {
		addr := server.Addr.As16()
		h.Write(addr[:])
		h.Write(binary.BigEndian.AppendUint16(nil, server.Port))
	}
	return h.Sum64()
}

// tableHash covers the servers and their weights in have. It is part of the gossip protocol.
func (l serverList) tableHash(have netstate.State) uint32 {
	h := fnv.New32a()
	h.Write(binary.BigEndian.AppendUint64(nil, l.hash()))
	for _, server := range l {
		h.Write(binary.BigEndian.AppendUint32(nil, have.Destinations[server].Weight))
	}
	return h.Sum32()
}

// encode returns a bitmap of the servers that have no weight in have, without trailing zero bytes.
func (l serverList) encode(have netstate.State) string {
	down := make([]byte, (len(l)+7)/8)
	for i, server := range l {
		if have.Destinations[server].Weight == 0 {
			down[i/8] |= 1 << (i % 8)
		}
	}
	return strings.TrimRight(string(down), "\x00")
}

// decode adds the statuses from a bitmap, unless hash belongs to a different list.
func (l serverList) decode(hash uint64, down string, statuses map[netstate.DestinationKey]health.Status) {
	if hash != l.hash() {
		return
	}
	for i, server := range l {
		statuses[server] = health.Up
		if i/8 < len(down) && down[i/8]>>(i%8)&1 != 0 {
			statuses[server] = health.Down
		}
	}
}

func gossipService(key netstate.ServiceKey) gossip.Service {
	return gossip.Service{VIP: key.Key.Addr, Protocol: uint8(key.Protocol), Port: key.Port, Marked: key.Marked}
}

// isShared reports whether standbys follow the active director's view of a service.
func isShared(desired plan.Desired, service netstate.ServiceKey) bool {
	return desired.State.Services[service].Ordered() || desired.Policy(service).Floating.Enabled
}

func hasShared(desired plan.Desired) bool {
	for service := range desired.State.Services {
		if isShared(desired, service) {
			return true
		}
	}
	return false
}

// HealthReportsIn returns a report for each shared service of the plan that is in have. A server
// without weight there counts as down, whatever the cause.
// memory shows which pods own their node's weight.
func HealthReportsIn(desired plan.Desired, have netstate.State, memory plan.Memory) []gossip.HealthReport {
	if !hasShared(desired) {
		return nil
	}
	_, shares := desired.ExpandPods(netstate.Observation{State: have}, func(pod netstate.DestinationKey) bool {
		_, up := memory.FullWeight[pod]
		return up
	})
	podLists := listsOf(desired, desired.Delivered)
	inKernel := listsOf(desired, have.Destinations)
	var reports []gossip.HealthReport
	for service, servers := range listsOf(desired, desired.State.Destinations) {
		if _, present := have.Services[service]; !present {
			continue
		}
		report := gossip.HealthReport{Service: gossipService(service), Servers: servers.hash(), Down: servers.encode(have), Table: inKernel[service].tableHash(have)}
		if pods := podLists[service]; len(pods) > 0 && len(report.Down)+(len(pods)+7)/8 <= gossip.MaxServers/8 {
			report.Pods, report.PodsDown = pods.hash(), pods.encode(shares.State)
		}
		reports = append(reports, report)
	}
	return reports
}

// PeerHealth returns the health of a plan's destinations and pods according to another director's
// reports. It skips a list that differs on that director, since the tables then differ anyway.
func PeerHealth(desired plan.Desired, reportOf func(gossip.Service) (gossip.HealthReport, bool)) map[netstate.DestinationKey]health.Status {
	statuses := map[netstate.DestinationKey]health.Status{}
	for service, servers := range listsOf(desired, desired.State.Destinations) {
		if report, ok := reportOf(gossipService(service)); ok {
			servers.decode(report.Servers, report.Down, statuses)
		}
	}
	for service, pods := range listsOf(desired, desired.Delivered) {
		if report, ok := reportOf(gossipService(service)); ok {
			pods.decode(report.Pods, report.PodsDown, statuses)
		}
	}
	return statuses
}

// PeerStatuses is another director's view of the servers of one plan.
type PeerStatuses struct {
	// Statuses omits the servers that the peer did not report.
	Statuses map[netstate.DestinationKey]health.Status
	// OwnFirst uses the peer's status only where the local one is unknown.
	OwnFirst bool
	// Stale means that the peer has fallen silent. A local failure then takes precedence, because
	// the peer cannot report the servers that were lost with it.
	Stale bool
}

// yieldsTo reports whether a local status takes precedence over the peer's.
func (p PeerStatuses) yieldsTo(local health.Status) bool {
	return p.OwnFirst && local != health.Unknown || p.Stale && local == health.Down
}

// addTo sets h.Peer and h.Followed to the peer's results that take precedence over those of h.Status.
func (p PeerStatuses) addTo(h *plan.Health, desired plan.Desired) {
	own := h.Status
	if len(p.Statuses) == 0 {
		return
	}
	// CombinedHealth needs the weights of pods, which State holds only as sums per node.
	expanded, _ := desired.ExpandPods(netstate.Observation{}, func(netstate.DestinationKey) bool { return false })
	reported := podHealthByNode(expanded, p.Statuses, own)
	maps.Copy(reported, p.Statuses)
	h.Peer, h.Followed = map[netstate.DestinationKey]health.Status{}, map[netstate.DestinationKey]bool{}
	for key, status := range reported {
		if desired.Policy(key.Service).Floating.Enabled {
			// A report shows only who has a weight, so the spare of a floating service looks like a failed server.
			// It must stay eligible to take over, so only the report of the chosen server is followed.
			if status == health.Down || p.OwnFirst {
				continue
			}
			h.Followed[key] = true
		}
		if local, _ := expanded.CombinedHealth(key, own); !p.yieldsTo(local) {
			h.Peer[key] = status
		}
	}
}

// podHealthByNode derives the health of pods that reported does not list from that of their
// nodes. All pods of a node that is down are down. A node that is up has at least one healthy
// pod: local results are kept if they agree, and otherwise all its pods count as up.
func podHealthByNode(
	desired plan.Desired, reported map[netstate.DestinationKey]health.Status, own func(health.Probe) health.Status,
) map[netstate.DestinationKey]health.Status {
	byNode := map[netstate.DestinationKey][]netstate.DestinationKey{}
	for key, pod := range desired.Delivered {
		if _, listed := reported[key]; !listed {
			node := pod.Node(key)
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
