package lasthop

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// serviceChain is the chain that chooses a pod for a service. Its name is one that nft can parse.
func serviceChain(service netstate.ServiceKey) *nftables.Chain {
	name := fmt.Sprintf("%s-%s-%d", strings.ToLower(service.Protocol.String()), service.Key.Addr, service.Port)
	return &nftables.Chain{Table: hopTable(), Name: strings.ReplaceAll(name, ":", "-")}
}

// writeService queues the chains of a service in place of the existing ones.
func (t *hopWriter) writeService(service netstate.ServiceKey, backends netstate.Backends) error {
	f, chain, slots := nft.FamilyOf(service.Key.Addr), serviceChain(service), slotsOf(backends)
	t.beginChain(chain, f.Refuse(backends.Refused))
	if len(backends.Masqueraded) > 0 {
		t.addRule(chain, setConnectionMark(masqueradeMark))
	}
	if backends.Persistence > 0 {
		if err := t.writeAffinity(service, backends, slots); err != nil {
			return err
		}
	}
	if err := t.writeChoice(chain, f, backends, slots); err != nil {
		return err
	}
	if backends.Diverted {
		return t.writeDiversion(service, backends)
	}
	return nil
}

// beginChain creates or empties a chain, and adds its first rules.
func (t *hopWriter) beginChain(chain *nftables.Chain, rules [][]expr.Any) {
	t.conn.AddChain(chain)
	t.conn.FlushChain(chain)
	for _, exprs := range rules {
		t.addRule(chain, exprs)
	}
}

func (t *hopWriter) addRule(chain *nftables.Chain, parts ...[]expr.Any) {
	t.conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: nft.Concat(parts...)})
}

// writeChoice queues the rule that picks one of the slots and translates the destination to it.
func (t *hopWriter) writeChoice(chain *nftables.Chain, f nft.Family, backends netstate.Backends, slots []netstate.Backend) error {
	pods := &nftables.Set{
		Table: hopTable(), Name: "__map%d", ID: t.nextSetID(), Anonymous: true, Constant: true, IsMap: true,
		KeyType: nftables.TypeInteger, DataType: nftables.MustConcatSetType(f.AddressType, nftables.TypeInetService),
	}
	elements := make([]nftables.SetElement, len(slots))
	for i, pod := range slots {
		elements[i] = nftables.SetElement{Key: slotKey(i), Val: append(pod.Addr.AsSlice(), byte(pod.Port>>8), byte(pod.Port), 0, 0)}
	}
	if err := t.conn.AddSet(pods, elements); err != nil {
		return err
	}
	t.addRule(chain, choose(f, backends, uint32(len(slots))), []expr.Any{
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: pods.Name, SetID: pods.ID},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.NFProto), RegAddrMin: unix.NFT_REG_1, RegProtoMin: f.ProtocolInPort},
	})
	return nil
}

func slotKey(slot int) []byte { return binaryutil.NativeEndian.PutUint32(uint32(slot)) }

// choose loads the number of a slot into the first register: the next one in turn, or with
// persistence the hash of the client.
func choose(f nft.Family, by netstate.Backends, slots uint32) []expr.Any {
	if by.Persistence == 0 {
		return []expr.Any{&expr.Numgen{Register: unix.NFT_REG_1, Modulus: slots, Type: unix.NFT_NG_INCREMENTAL}}
	}
	return append(client(f, by.PersistencePrefix),
		&expr.Hash{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Length: f.Size, Modulus: slots, Seed: hashSeed, Type: expr.HashTypeJenkins})
}

// client loads the first bits of the source address into the first register.
func client(f nft.Family, bits uint8) []expr.Any {
	ones, _ := netip.AddrFromSlice(slices.Repeat([]byte{0xff}, int(f.Size)))
	mask, _ := ones.Prefix(int(bits))
	return []expr.Any{
		f.Address(f.Source),
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: f.Size,
			Mask: mask.Addr().AsSlice(), Xor: make([]byte, f.Size),
		},
	}
}

// hashSeed must never change: clients that are in no affinity set would move to other pods.
const hashSeed = 0x6c767321
