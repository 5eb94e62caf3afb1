package guard

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Sync says whose connections IPVS's synchronisation daemon may be told. The zero Sync
// is for a node without one, and protects nothing.
type Sync struct {
	// Interface is where datagrams are taken from, Group and Port where they go to.
	Interface string
	Group     netip.Addr
	Port      uint16
	// Members are the addresses from which the others send.
	Members []netip.Addr
}

// syncSet holds the addresses that synchronisation is let in from.
const syncSet = "sync"

// syncThreads is how many ports a daemon can take, from its own on: one for each of
// its threads (sync_ports; IPVS_SYNC_PORTS_MAX of net/netfilter/ipvs/ip_vs_sync.c).
const syncThreads = 64

// protectSync adds who may send connections here. Nothing in a datagram says whom it is
// from but its source, and what it says is entered into the table of connections.
// Without settings that were decided on, the rules that are there stay: an earlier
// process may have made them.
func protectSync(t *nft.Table, s *Sync) {
	protected := synchronisation.In(inetTable())
	protected.Kept = s == nil
	members := nft.Set{Replaced: s != nil, Set: &nftables.Set{
		Table: inetTable(), Name: syncSet, KeyType: nftables.TypeIPAddr, KeyByteOrder: binaryutil.BigEndian,
	}}
	if s != nil && s.Interface != "" {
		for _, member := range s.ipv4Members() {
			members.Elements = append(members.Elements, nftables.SetElement{Key: member.AsSlice()})
		}
		protected.Rules = s.rules()
	}
	t.Sets = append(t.Sets, members)
	t.Chains = append(t.Chains, protected)
}

// ipv4Members are the members that can be: the group is an IPv4 one.
func (s Sync) ipv4Members() []netip.Addr {
	var members []netip.Addr
	seen := map[netip.Addr]bool{}
	for _, member := range s.Members {
		if member.Is4() && !seen[member] {
			seen[member] = true
			members = append(members, member)
		}
	}
	return members
}

// rules let in what members send to the group and its ports, and drop the rest. A
// fragment that is not the first has no port, and is nothing without the first.
func (s Sync) rules() []nft.Rule {
	to := fmt.Sprintf("to %s port %d on %s", s.Group, s.Port, s.Interface)
	h := fnv.New64a()
	members := s.ipv4Members()
	for _, member := range members {
		h.Write(member.AsSlice())
	}
	return []nft.Rule{
		{Comment: fmt.Sprintf("synchronisation %s, %d members (%x)", to, len(members), h.Sum64()), Exprs: nft.Concat(
			s.isSync(), []expr.Any{nft.IPv4.Address(nft.IPv4.Source), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: syncSet}},
			nft.Counter(), nft.Accept(),
		)},
		{Comment: "no member's synchronisation " + to, Exprs: nft.Concat(s.isSync(), nft.Drop())},
	}
}

// isSync matches a datagram to the group and to a port of the daemon's threads.
func (s Sync) isSync() []expr.Any {
	last := uint16(min(int(s.Port)+syncThreads-1, 65535))
	return nft.Concat(nft.IPv4.Is(), nft.InterfaceIs(s.Interface), []expr.Any{
		nft.IPv4.Address(nft.IPv4.Dest),
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: s.Group.AsSlice()},
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{unix.IPPROTO_UDP}},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpGte, Register: unix.NFT_REG_1, Data: binary.BigEndian.AppendUint16(nil, s.Port)},
		&expr.Cmp{Op: expr.CmpOpLte, Register: unix.NFT_REG_1, Data: binary.BigEndian.AppendUint16(nil, last)},
	})
}
