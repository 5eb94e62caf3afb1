package reachability

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// countersTable is the guard's: whoever removes that removes the counters too.
	countersTable = "lvs-operator"
	// beforeAll is before any firewall, and beforeIPVS behind those of the input hook and
	// before the guard marks and hides packets for IPVS, at 90.
	beforeAll  = nftables.ChainPriority(-400)
	beforeIPVS = nftables.ChainPriority(80)
	// countersPatience is how long the kernel may take for one answer.
	countersPatience = 5 * time.Second
)

// Identifiers of the sets within a transaction.
const (
	arrived4ID = iota + 101
	arrived6ID
	taken4ID
	taken6ID
)

// ReadCounts reads the counters of services on this director. They count from the first
// call with a service on, and again from 0 after somebody flushed the ruleset. The
// services of the last call are counted; those that are not named any more are not.
//
// It works in the network namespace of the calling thread, and needs CAP_NET_ADMIN and
// Linux 5.7. It may not be called concurrently.
func ReadCounts(ctx context.Context, services []netstate.ServiceKey) (map[netstate.ServiceKey]Counts, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	conn, err := nftables.New(nftables.WithSockOptions(func(conn *mdnetlink.Conn) error {
		return conn.SetDeadline(time.Now().Add(countersPatience))
	}))
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	wanted := map[string]netstate.ServiceKey{}
	for _, service := range services {
		if service.Key.Addr.IsValid() {
			wanted[elementKey(service)] = service
		}
	}
	counts := map[netstate.ServiceKey]Counts{}
	for _, service := range wanted {
		counts[service] = Counts{}
	}
	if !hasCounters(conn) {
		if len(wanted) == 0 {
			return counts, nil
		}
		if err := addCounters(conn); err != nil {
			return nil, fmt.Errorf("making the counters: %w", err)
		}
	}
	// What arrived comes first: see Counts.
	for _, set := range counterSets() {
		if err := readSet(conn, set, wanted, counts); err != nil {
			return nil, fmt.Errorf("reading the counters %s: %w", set.Name, err)
		}
	}
	return counts, nil
}

// readSet adds what a set has counted to the counts, and has it count what is wanted.
func readSet(conn *nftables.Conn, set *nftables.Set, wanted map[string]netstate.ServiceKey, counts map[netstate.ServiceKey]Counts) error {
	elements, err := conn.GetSetElements(set)
	if err != nil {
		return err
	}
	missing := maps.Clone(wanted)
	maps.DeleteFunc(missing, func(_ string, service netstate.ServiceKey) bool {
		return service.Key.Addr.Is6() != (set.ID == arrived6ID || set.ID == taken6ID)
	})
	var surplus []nftables.SetElement
	for _, element := range elements {
		service, known := wanted[string(element.Key)]
		if !known {
			surplus = append(surplus, nftables.SetElement{Key: element.Key})
			continue
		}
		delete(missing, string(element.Key))
		if element.Counter == nil {
			return errors.New("the kernel does not count by element")
		}
		c := counts[service]
		if set.ID == arrived4ID || set.ID == arrived6ID {
			c.Arrived = element.Counter.Packets
		} else {
			c.Taken = element.Counter.Packets
		}
		counts[service] = c
	}
	return changeSet(conn, set, surplus, missing)
}

// changeSet deletes elements and adds others, which count from 0.
func changeSet(conn *nftables.Conn, set *nftables.Set, surplus []nftables.SetElement, missing map[string]netstate.ServiceKey) error {
	if len(surplus)+len(missing) == 0 {
		return nil
	}
	// The length of a message's attribute is a 16-bit number.
	const each = 500
	for elements := range slices.Chunk(surplus, each) {
		if err := conn.SetDeleteElements(set, elements); err != nil {
			return err
		}
	}
	var added []nftables.SetElement
	for key := range missing {
		added = append(added, nftables.SetElement{Key: []byte(key)})
	}
	for elements := range slices.Chunk(added, each) {
		if err := conn.SetAddElements(set, elements); err != nil {
			return err
		}
	}
	return conn.Flush()
}

// elementKey is a service as the kernel compares it: address, protocol and port, each
// padded to 32 bits.
func elementKey(service netstate.ServiceKey) string {
	key := append(service.Key.Addr.AsSlice(), byte(service.Protocol), 0, 0, 0)
	return string(append(binary.BigEndian.AppendUint16(key, service.Port), 0, 0))
}

// counterSets are those of what arrived, then those of what was taken.
func counterSets() []*nftables.Set {
	var sets []*nftables.Set
	for _, s := range []struct {
		id   uint32
		name string
		kind nftables.SetDatatype
	}{
		{arrived4ID, "arrived4", nftables.TypeIPAddr},
		{arrived6ID, "arrived6", nftables.TypeIP6Addr},
		{taken4ID, "taken4", nftables.TypeIPAddr},
		{taken6ID, "taken6", nftables.TypeIP6Addr},
	} {
		sets = append(sets, &nftables.Set{
			Table: &nftables.Table{Name: countersTable, Family: nftables.TableFamilyINet}, ID: s.id, Name: s.name, Counter: true,
			KeyType: nftables.MustConcatSetType(s.kind, nftables.TypeInetProto, nftables.TypeInetService), KeyByteOrder: binaryutil.BigEndian,
		})
	}
	return sets
}

// counterChains are the two that count, by the names of their sets without the family.
func counterChains() []*nftables.Chain {
	table := &nftables.Table{Name: countersTable, Family: nftables.TableFamilyINet}
	accept := nftables.ChainPolicyAccept
	return []*nftables.Chain{
		{Table: table, Name: "arrived", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRef(beforeAll), Policy: &accept},
		{Table: table, Name: "taken", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityRef(beforeIPVS), Policy: &accept},
	}
}

// hasCounters says whether all chains are there, with their rules: all of it is made in
// one transaction.
func hasCounters(conn *nftables.Conn) bool {
	for _, chain := range counterChains() {
		if _, err := conn.ListChain(chain.Table, chain.Name); err != nil {
			return false
		}
	}
	return true
}

func addCounters(conn *nftables.Conn) error {
	sets, chains := counterSets(), counterChains()
	conn.AddTable(chains[0].Table)
	for _, set := range sets {
		if err := conn.AddSet(set, nil); err != nil {
			return err
		}
	}
	for _, chain := range chains {
		conn.AddChain(chain)
		conn.FlushChain(chain)
		for _, six := range []bool{false, true} {
			for _, beginning := range [][]expr.Any{beginsTCP(), isNoTCP()} {
				conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: slices.Concat(isFamily(six), beginning, isIn(chain.Name, six))})
			}
		}
	}
	return conn.Flush()
}

func isFamily(six bool) []expr.Any {
	family := byte(unix.NFPROTO_IPV4)
	if six {
		family = unix.NFPROTO_IPV6
	}
	return []expr.Any{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: unix.NFT_REG_1}, &expr.Cmp{Register: unix.NFT_REG_1, Data: []byte{family}}}
}

func isNoTCP() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: []byte{unix.IPPROTO_TCP}},
	}
}

// beginsTCP matches SYN without ACK.
func beginsTCP() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1}, &expr.Cmp{Register: unix.NFT_REG_1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1, DestRegister: unix.NFT_REG_1},
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 1, Mask: []byte{flagSYN | flagACK}, Xor: []byte{0}},
		&expr.Cmp{Register: unix.NFT_REG_1, Data: []byte{flagSYN}},
	}
}

// isIn looks the packet's service up in a set of a chain, which counts it there.
func isIn(chain string, six bool) []expr.Any {
	name, dest, size, protocol := chain+"4", uint32(16), uint32(4), uint32(unix.NFT_REG32_00+1)
	if six {
		name, dest, size, protocol = chain+"6", 24, 16, unix.NFT_REG32_00+4
	}
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: dest, Len: size, DestRegister: unix.NFT_REG_1},
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: protocol},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: protocol + 1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: name},
	}
}
