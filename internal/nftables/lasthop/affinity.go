package lasthop

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A hash alone would move some clients whenever a pod is added. So each pod of a persistent
// service has a set of its recent clients, which the packet path fills and the kernel expires. The
// hash chooses only for clients that are in no set. The kernel limits a set to 65,535 clients.

// affinitySet holds the recent clients of one pod. It has no size, because the kernel would
// allocate that many buckets at once.
func affinitySet(service netstate.ServiceKey, pod netstate.Backend) *nftables.Set {
	name := fmt.Sprintf("%s-%s-%d", serviceChain(service).Name, pod.Addr, pod.Port)
	return &nftables.Set{
		Table: podsTable(), Name: strings.ReplaceAll(name, ":", "-"), Dynamic: true, HasTimeout: true,
		KeyType: nft.FamilyOf(pod.Addr).AddressType, KeyByteOrder: binaryutil.BigEndian,
	}
}

// affinityPods returns the pods that have an affinity set.
func affinityPods(backends netstate.Backends) []netstate.Backend {
	if backends.Persistence == 0 || backends.Node {
		return nil
	}
	return backends.Pods[:min(len(backends.Pods), maxSlots)]
}

// affinityRules send known clients to their pods, and then record a new client with the pod that the
// hash is about to choose.
func affinityRules(service netstate.ServiceKey, backends netstate.Backends, slots []netstate.Backend) []nft.Rule {
	f := nft.FamilyOf(service.Key.Addr)
	var known, unknown []nft.Rule
	for _, pod := range affinityPods(backends) {
		clients := affinitySet(service, pod).Name
		record := client(f, backends).UpdateIn(clients, backends.Persistence)
		known = append(known, f.Rule("known client", nft.SkipInCopies(),
			client(f, backends).In(clients), record, nft.DNAT(netip.AddrPortFrom(pod.Addr, pod.Port))))
		var own []int
		for slot, owner := range slots {
			if owner == pod {
				own = append(own, slot)
			}
		}
		if len(own) > 0 {
			unknown = append(unknown, f.Rule("new client", nft.SkipInCopies(), nextSlot(f, backends, len(slots)).IsOneOf(own), record))
		}
	}
	return append(known, unknown...)
}

// deleteAffinity queues the deletion of the sets of pods that no longer get new connections.
func (w *writer) deleteAffinity(service netstate.ServiceKey, before, after netstate.Backends) {
	for _, pod := range affinityPods(before) {
		if _, stays := slices.BinarySearchFunc(affinityPods(after), pod, netstate.Backend.Compare); !stays {
			w.conn.DelSet(affinitySet(service, pod))
		}
	}
}

// maxRestoredClients keeps the transaction that rebuilds the table within nft.MaxBatchBytes.
const maxRestoredClients = 100_000

// affinity is the content of the affinity sets, saved while the table is replaced.
type affinity map[netstate.ServiceKey][]nft.Set

// readAffinity reads the clients of the pods in want from the existing table. It skips sets that
// are missing or unreadable; the hash then selects pods for their clients.
func readAffinity(conn *nftables.Conn, want netstate.LastHop) affinity {
	saved := affinity{}
	remaining := maxRestoredClients
	for service, backends := range want.Services {
		for _, pod := range affinityPods(backends) {
			clients := nft.Set{Set: affinitySet(service, pod)}
			found, err := conn.GetSetElements(clients.Set)
			if err != nil {
				continue
			}
			for _, e := range found {
				if e.Expires > 0 && remaining > 0 {
					clients.Elements = append(clients.Elements, nftables.SetElement{Key: e.Key, Timeout: e.Expires})
					remaining--
				}
			}
			saved[service] = append(saved[service], clients)
		}
	}
	return saved
}

// restore queues the saved clients, with their remaining time, of the services that a step from have to next adds.
func (a affinity) restore(conn *nftables.Conn, have, next netstate.LastHop) error {
	for service, sets := range a {
		_, had := have.Services[service]
		if _, has := next.Services[service]; had || !has {
			continue
		}
		for _, clients := range sets {
			if err := nft.QueueElements(conn, clients.Set, nil, clients.Elements); err != nil {
				return err
			}
		}
	}
	return nil
}
