package guard

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Relay says where packets of TCP connections go that are for a VIP and that
// this node's IPVS does not know: to the director that had the VIP before, whose
// kernel may know them. So a connection that was open when a VIP moved lives on
// although no state was shared. The zero Relay hands nothing on.
type Relay struct {
	// Interface is the announcement interface.
	Interface string
	// Index is the interface's; with 0 nothing is handed on.
	Index int
	// To has for each VIP the address there, of the same family, of the director that
	// had it before: several VIPs may come from several directors.
	To map[netip.Addr]netip.Addr
	// Moving has those VIPs of To that this node has since a moment, or may get at any.
	// Directors hear of each other's connections every 2 s, so younger ones are not
	// known here, and where a process here listens on a marked service's port it would
	// reset them. For these VIPs such packets are handed on too, if nothing but a
	// listening socket takes them. Later they end handshakes with SYN cookies.
	Moving map[netip.Addr]bool
	// Directors are the MAC addresses of all other directors of the pool. What one
	// of them hands on is not handed on again: it is answered here, with a reset.
	Directors []net.HardwareAddr
}

// relayUnknown adds the relay's chain and sets of each family. Its tables are those of
// one family, since only there can a packet be sent to another host (nft_dup_ipv4,
// nft_dup_ipv6). Without a relay that has been decided on, what is there stays.
func relayUnknown(t *nft.Table, r *Relay, missing nft.Modules) {
	for _, f := range nft.Families {
		unknown := relay.In(familyTable(f))
		unknown.Kept = r == nil
		if r != nil {
			to, moving := r.sets(f)
			unknown.Rules = r.rules(f, len(to.Elements) > 0, missing)
			t.Sets = append(t.Sets, to, moving)
		}
		t.Chains = append(t.Chains, unknown)
	}
}

// sets returns the VIPs of a family of which packets are handed on, each with the
// address that they go to, and those that are moving.
func (r Relay) sets(f nft.Family) (to, moving nft.Set) {
	to = nft.Set{Replaced: true, Set: &nftables.Set{
		Table: familyTable(f), Name: "relay" + f.Name, IsMap: true,
		KeyType: f.AddressType, DataType: f.AddressType, KeyByteOrder: binaryutil.BigEndian,
	}}
	for _, vip := range slices.SortedFunc(maps.Keys(r.To), netip.Addr.Compare) {
		if f.Has(vip) && f.Has(r.To[vip]) {
			to.Elements = append(to.Elements, nftables.SetElement{Key: vip.AsSlice(), Val: r.To[vip].AsSlice()})
		}
	}
	moving = nft.Set{Replaced: true, Set: &nftables.Set{
		Table: familyTable(f), Name: "moving" + f.Name, KeyType: f.AddressType, KeyByteOrder: binaryutil.BigEndian,
	}}
	for _, vip := range slices.SortedFunc(maps.Keys(r.Moving), netip.Addr.Compare) {
		if f.Has(vip) && r.Moving[vip] {
			moving.Elements = append(moving.Elements, nftables.SetElement{Key: vip.AsSlice()})
		}
	}
	return to, moving
}

// rules hand on what is no beginning of a connection and comes from no director, as
// the relay's map says, if it has VIPs of the family.
func (r Relay) rules(f nft.Family, hasVIPs bool, missing nft.Modules) []nft.Rule {
	if !hasVIPs || r.Index == 0 || missing.HasAny(dupModule(f)) {
		return nil
	}
	var rules []nft.Rule
	for _, mac := range r.Directors {
		rules = append(rules, nft.Rule{Comment: "relayed by " + mac.String(), Exprs: nft.Concat(
			nft.InterfaceIs(r.Interface), senderIs(mac), nft.Accept(),
		)})
	}
	// The copy has one hop less, which nobody compares with zero: between two directors that
	// do not have each other's MAC addresses a packet would circle for ever.
	handOn := nft.Concat(hasHopsLeft(f), relayed(f), nft.Counter(), nft.SendOn(r.Index), []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
	where := fmt.Sprintf("on %s (%d)", r.Interface, r.Index)
	// IPVS lets through, too, what it has chosen this node for, and nothing tells that
	// from what it does not know. So no packet of a marked service is handed on whose
	// port a process here listens on. Without socket lookups that may be any of them.
	local := nft.Rule{Comment: "marked services of this node", Exprs: nft.Concat(markIsOurs(), hasSocket(), nft.Accept())}
	if missing.HasAny(nft.ModuleSocket) {
		local = nft.Rule{Comment: "marked services", Exprs: nft.Concat(markIsOurs(), nft.Accept())}
	}
	return append(rules,
		nft.Rule{Comment: "young connections of marked services with hops left " + where, Exprs: nft.Concat(
			nft.InterfaceIs(r.Interface), markIsOurs(), nft.IsTCPWithoutSYN(), isMoving(f), nft.SocketIsWildcard(), handOn,
		)},
		local,
		nft.Rule{Comment: "relay what has hops left " + where, Exprs: nft.Concat(nft.InterfaceIs(r.Interface), nft.IsTCPWithoutSYN(), handOn)},
	)
}

func dupModule(f nft.Family) nft.Module {
	if f.NFProto == unix.NFPROTO_IPV4 {
		return nft.ModuleDup4
	}
	return nft.ModuleDup6
}

// Blocked returns the missing module because of which no VIP of the relay can be relayed, or "".
func (r Relay) Blocked(missing nft.Modules) nft.Module {
	var blocked nft.Module
	for vip := range r.To {
		if blocked = dupModule(nft.FamilyOf(vip)); missing.HasAny(nft.ModuleNFTables) {
			return nft.ModuleNFTables
		}
		if !missing.HasAny(blocked) {
			return ""
		}
	}
	return blocked
}

// isMoving says that the destination is a VIP that is moving.
func isMoving(f nft.Family) []expr.Any {
	return []expr.Any{f.Address(f.Dest), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "moving" + f.Name}}
}

// hasHopsLeft says that a packet may be sent on once more (TTL and hop limit of RFC 791
// and RFC 8200).
func hasHopsLeft(f nft.Family) []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.Hops, Len: 1, DestRegister: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpGt, Register: unix.NFT_REG_1, Data: []byte{1}},
	}
}

// relayed looks the destination up in the relay's map; where it goes is in the
// first register then. What is not there does not match.
func relayed(f nft.Family) []expr.Any {
	return []expr.Any{f.Address(f.Dest), &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: "relay" + f.Name,
	}}
}
