package lasthop

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// serviceChain returns the chain that selects a pod for a service. Its name has no colons, so that
// nft can parse it.
func serviceChain(service netstate.ServiceKey) *nftables.Chain {
	name := fmt.Sprintf("%s-%s-%d", strings.ToLower(service.Protocol.String()), service.Key.Addr, service.Port)
	return &nftables.Chain{Table: podsTable(), Name: strings.ReplaceAll(name, ":", "-")}
}

// writeService queues the chains of a service in place of the existing ones.
func (w *writer) writeService(service netstate.ServiceKey, backends netstate.Backends) error {
	f, chain, slots := nft.FamilyOf(service.Key.Addr), serviceChain(service), slotsOf(backends)
	nft.QueueChain(w.conn, chain, f.DropClients(backends.Refused))
	if len(backends.Masqueraded) > 0 {
		w.addRule(chain, setConnectionMark(masqueradeMark))
	}
	if backends.Persistence > 0 {
		if err := w.writeAffinity(service, backends, slots); err != nil {
			return err
		}
	}
	if err := w.writeChoice(chain, f, backends, slots); err != nil {
		return err
	}
	if backends.Diverted {
		return w.writeDiversion(service, backends)
	}
	return nil
}

func (w *writer) addRule(chain *nftables.Chain, parts ...[]expr.Any) {
	w.conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: nft.Concat(parts...)})
}

// writeChoice queues the rule that picks one of the slots and translates the destination to it.
func (w *writer) writeChoice(chain *nftables.Chain, f nft.Family, backends netstate.Backends, slots []netstate.Backend) error {
	pods := &nftables.Set{
		Table: podsTable(), Name: "__map%d", ID: w.nextSetID(), Anonymous: true, Constant: true, IsMap: true,
		KeyType: nftables.TypeInteger, DataType: nftables.MustConcatSetType(f.AddressType, nftables.TypeInetService),
	}
	dnat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.NFProto), RegAddrMin: unix.NFT_REG_1, RegProtoMin: f.NextRegister}
	if slices.ContainsFunc(slots, func(pod netstate.Backend) bool { return pod.Port == 0 }) {
		pods.DataType, dnat.RegProtoMin = f.AddressType, 0
	}
	elements := make([]nftables.SetElement, len(slots))
	for i, pod := range slots {
		elements[i] = nftables.SetElement{Key: slotKey(i), Val: append(pod.Addr.AsSlice(), byte(pod.Port>>8), byte(pod.Port), 0, 0)[:pods.DataType.Bytes]}
	}
	if err := w.conn.AddSet(pods, elements); err != nil {
		return err
	}
	w.addRule(chain, loadSlot(f, backends, uint32(len(slots))), []expr.Any{
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: pods.Name, SetID: pods.ID},
		dnat,
	})
	return nil
}

func slotKey(slot int) []byte { return nft.Uint32(uint32(slot)) }

// loadSlot loads a slot number: round robin, or with persistence the hash of the client's address.
func loadSlot(f nft.Family, by netstate.Backends, slots uint32) []expr.Any {
	if by.Persistence == 0 {
		return []expr.Any{&expr.Numgen{Register: unix.NFT_REG_1, Modulus: slots, Type: unix.NFT_NG_INCREMENTAL}}
	}
	return append(client(f, by.PersistencePrefix),
		&expr.Hash{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Length: f.AddressLen, Modulus: slots, Seed: hashSeed, Type: expr.HashTypeJenkins})
}

// client loads the source address, masked to a prefix length.
func client(f nft.Family, bits uint8) []expr.Any {
	ones, _ := netip.AddrFromSlice(slices.Repeat([]byte{0xff}, int(f.AddressLen)))
	mask, _ := ones.Prefix(int(bits))
	return nft.Concat(f.LoadAddress(f.Source), nft.Mask(mask.Addr().AsSlice()))
}

// hashSeed must never change: clients that are in no affinity set would move to other pods.
const hashSeed = 0x6c767321
