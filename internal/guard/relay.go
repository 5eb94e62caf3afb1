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
func (t *table) relayUnknown(r *Relay, missing Modules) {
	for _, f := range families {
		unknown := relay.in(f.table())
		unknown.kept = r == nil
		if r != nil {
			to, moving := r.sets(f)
			unknown.rules = r.rules(f, len(to.elements) > 0, missing)
			t.sets = append(t.sets, to, moving)
		}
		t.chains = append(t.chains, unknown)
	}
}

// sets returns the VIPs of a family of which packets are handed on, each with the
// address that they go to, and those that are moving.
func (r Relay) sets(f family) (to, moving set) {
	to = set{replaced: true, set: &nftables.Set{
		Table: f.table(), Name: "relay" + f.name, IsMap: true,
		KeyType: f.addressType, DataType: f.addressType, KeyByteOrder: binaryutil.BigEndian,
	}}
	for _, vip := range slices.SortedFunc(maps.Keys(r.To), netip.Addr.Compare) {
		if f.has(vip) && f.has(r.To[vip]) {
			to.elements = append(to.elements, nftables.SetElement{Key: vip.AsSlice(), Val: r.To[vip].AsSlice()})
		}
	}
	moving = set{replaced: true, set: &nftables.Set{
		Table: f.table(), Name: "moving" + f.name, KeyType: f.addressType, KeyByteOrder: binaryutil.BigEndian,
	}}
	for _, vip := range slices.SortedFunc(maps.Keys(r.Moving), netip.Addr.Compare) {
		if f.has(vip) && r.Moving[vip] {
			moving.elements = append(moving.elements, nftables.SetElement{Key: vip.AsSlice()})
		}
	}
	return to, moving
}

// rules hand on what is no beginning of a connection and comes from no director, as
// the relay's map says, if it has VIPs of the family.
func (r Relay) rules(f family, hasVIPs bool, missing Modules) []rule {
	if !hasVIPs || r.Index == 0 || missing.HasAny(f.dupModule()) {
		return nil
	}
	var rules []rule
	for _, mac := range r.Directors {
		rules = append(rules, rule{"relayed by " + mac.String(), concat(
			interfaceIs(r.Interface), senderIs(mac), accept(),
		)})
	}
	// The copy has one hop less, which nobody compares with zero: between two directors that
	// do not have each other's MAC addresses a packet would circle for ever.
	handOn := concat(f.hasHopsLeft(), f.relayed(), counter(), sendOn(r.Index), []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
	where := fmt.Sprintf("on %s (%d)", r.Interface, r.Index)
	// IPVS lets through, too, what it has chosen this node for, and nothing tells that
	// from what it does not know. So no packet of a marked service is handed on whose
	// port a process here listens on. Without socket lookups that may be any of them.
	local := rule{"marked services of this node", concat(markIsOurs(), hasSocket(), accept())}
	if missing.HasAny(ModuleSocket) {
		local = rule{"marked services", concat(markIsOurs(), accept())}
	}
	return append(rules,
		rule{"young connections of marked services with hops left " + where, concat(
			interfaceIs(r.Interface), markIsOurs(), isTCPWithoutSYN(), f.isMoving(), socketIsWildcard(), handOn,
		)},
		local,
		rule{"relay what has hops left " + where, concat(interfaceIs(r.Interface), isTCPWithoutSYN(), handOn)},
	)
}

func (f family) dupModule() Module {
	if f.nfproto == unix.NFPROTO_IPV4 {
		return ModuleDup4
	}
	return ModuleDup6
}

// Blocked returns the missing module because of which no VIP of the relay can be relayed, or "".
func (r Relay) Blocked(missing Modules) Module {
	var blocked Module
	for vip := range r.To {
		if blocked = familyOf(vip).dupModule(); missing.HasAny(ModuleNFTables) {
			return ModuleNFTables
		}
		if !missing.HasAny(blocked) {
			return ""
		}
	}
	return blocked
}

// isMoving says that the destination is a VIP that is moving.
func (f family) isMoving() []expr.Any {
	return []expr.Any{f.address(f.dest), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "moving" + f.name}}
}

// hasHopsLeft says that a packet may be sent on once more (TTL and hop limit of RFC 791
// and RFC 8200).
func (f family) hasHopsLeft() []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.hops, Len: 1, DestRegister: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpGt, Register: unix.NFT_REG_1, Data: []byte{1}},
	}
}

// relayed looks the destination up in the relay's map; where it goes is in the
// first register then. What is not there does not match.
func (f family) relayed() []expr.Any {
	return []expr.Any{f.address(f.dest), &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: "relay" + f.name,
	}}
}

// sendOn sends a copy out of an interface to the MAC address of the host there
// whose address is in the first register; the packet itself is as it was.
func sendOn(link int) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_2, Data: binaryutil.NativeEndian.PutUint32(uint32(link))},
		&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true},
	}
}
