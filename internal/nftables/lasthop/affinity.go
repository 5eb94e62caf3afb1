package lasthop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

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
	if backends.Persistence == 0 {
		return nil
	}
	return backends.Pods[:min(len(backends.Pods), maxSlots)]
}

// writeAffinity queues the rules that send known clients to their pods, and then those that record
// a new client with the pod that the hash is about to choose.
func (w *writer) writeAffinity(service netstate.ServiceKey, backends netstate.Backends, slots []netstate.Backend) error {
	f, chain, pods := nft.FamilyOf(service.Key.Addr), serviceChain(service), affinityPods(backends)
	client := client(f, backends.PersistencePrefix)
	record := make([][]expr.Any, len(pods))
	for i, pod := range pods {
		clients := affinitySet(service, pod)
		clients.ID = w.nextSetID()
		if err := w.conn.AddSet(clients, nil); err != nil {
			return err
		}
		record[i] = nft.Concat(client, []expr.Any{&expr.Dynset{
			SrcRegKey: unix.NFT_REG_1, SetName: clients.Name, SetID: clients.ID, Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: backends.Persistence,
		}})
		known := []expr.Any{&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: clients.Name, SetID: clients.ID}}
		w.addRule(chain, client, known, record[i], translateTo(f, pod))
	}
	for i, pod := range pods {
		var own []nftables.SetElement
		for slot, owner := range slots {
			if owner == pod {
				own = append(own, nftables.SetElement{Key: slotKey(slot)})
			}
		}
		if len(own) == 0 {
			continue
		}
		set := &nftables.Set{Table: podsTable(), Name: "__set%d", ID: w.nextSetID(), Anonymous: true, Constant: true, KeyType: nftables.TypeInteger}
		if err := w.conn.AddSet(set, own); err != nil {
			return err
		}
		chosen := []expr.Any{&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: set.Name, SetID: set.ID}}
		w.addRule(chain, loadSlot(f, backends, uint32(len(slots))), chosen, record[i])
	}
	return nil
}

// translateTo is DNAT to one pod.
func translateTo(f nft.Family, pod netstate.Backend) []expr.Any {
	if pod.Port == 0 {
		return append(nft.Load(pod.Addr.AsSlice()), &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.NFProto), RegAddrMin: unix.NFT_REG_1})
	}
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: pod.Addr.AsSlice()},
		&expr.Immediate{Register: unix.NFT_REG_2, Data: binaryutil.BigEndian.PutUint16(pod.Port)},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.NFProto), RegAddrMin: unix.NFT_REG_1, RegProtoMin: unix.NFT_REG_2},
	}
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
type affinity []nft.Set

// readAffinity reads the clients of the pods in want from the existing table. It skips sets that
// are missing or unreadable; the hash then selects pods for their clients.
func readAffinity(conn *nftables.Conn, want netstate.LastHop) affinity {
	var saved affinity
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
			saved = append(saved, clients)
		}
	}
	return saved
}

// restore queues the saved clients with their remaining time.
func (a affinity) restore(conn *nftables.Conn) error {
	for _, clients := range a {
		if err := nft.QueueElements(conn, clients.Set, nil, clients.Elements); err != nil {
			return err
		}
	}
	return nil
}
