package guard

import (
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Relay forwards packets of TCP connections that the local IPVS does not know to the director that
// had the VIP before, whose IPVS may know them. Connections thus survive a move of the VIP even
// without connection sync. The zero Relay forwards nothing.
type Relay struct {
	// Interface is the primary announcement interface. Packets from all uplinks leave through it.
	Interface string
	// Index is the index of Interface. With 0, nothing is relayed.
	Index int
	// To maps each VIP to the address, in the same family, of its previous director.
	To map[netip.Addr]netip.Addr
	// Moving holds the VIPs in To that this node has just acquired or may acquire at any time.
	// Connection sync runs every 2 s, so newer connections are unknown here, and a local process
	// that listens on a marked service's port would reset them. For these VIPs, packets that match
	// only a listening socket are relayed too. For other VIPs such packets complete SYN cookie
	// handshakes.
	Moving map[netip.Addr]bool
	// Directors are the MAC addresses of the pool's other directors. Packets that they relayed are
	// not relayed again, but answered with a reset.
	Directors []net.HardwareAddr
}

// addRelay adds the relay's chain and sets to the ip and ip6 tables, because only those support dup
// (nft_dup_ipv4, nft_dup_ipv6). If the relay is unknown, the existing rules are kept.
func addRelay(t *nft.Table, s Settings) {
	r := s.Relay
	for _, f := range nft.Families {
		unknown := relayChain.In(familyTable(f))
		unknown.KeepRules = r == nil
		if r != nil {
			to, moving := r.sets(f)
			unknown.Rules = r.rules(f, len(to.Elements) > 0, s)
			t.Sets = append(t.Sets, to, moving)
		}
		t.AddIfUsed(unknown)
	}
}

// sets returns the kernel's form of To and Moving for one family.
func (r Relay) sets(f nft.Family) (to, moving nft.Set) {
	to = nft.Set{Exclusive: true, Set: f.NewMap(familyTable(f), "relay", f.AddressType, f.AddressType)}
	for _, vip := range slices.SortedFunc(maps.Keys(r.To), netip.Addr.Compare) {
		if f.Contains(vip) && f.Contains(r.To[vip]) {
			to.Elements = append(to.Elements, nftables.SetElement{Key: vip.AsSlice(), Val: r.To[vip].AsSlice()})
		}
	}
	moving = nft.Set{Exclusive: true, Set: f.NewSet(familyTable(f), "moving", f.AddressType)}
	for _, vip := range slices.SortedFunc(maps.Keys(r.Moving), netip.Addr.Compare) {
		if f.Contains(vip) && r.Moving[vip] {
			moving.Elements = append(moving.Elements, nftables.SetElement{Key: vip.AsSlice()})
		}
	}
	return to, moving
}

// rules returns the rules that relay TCP packets without SYN, unless a director sent them.
func (r Relay) rules(f nft.Family, hasVIPs bool, s Settings) []nft.Rule {
	missing, on := s.Missing, append(uplinks{r.Interface}, s.Secondary...)
	if !hasVIPs || r.Index == 0 || missing.HasAny(dupModule(f)) {
		return nil
	}
	var rules []nft.Rule
	if !missing.HasAny(nft.ModuleConntrack) {
		// Conntrack never sees both directions of a connection that another director scheduled.
		rules = append(rules, nft.NewRule("other traffic", nft.CTState.Is(nft.StateEstablished), nft.Accept()))
	}
	for _, mac := range r.Directors {
		rules = append(rules, nft.NewRule("relayed by "+mac.String(), nft.EtherSaddr.Is(mac), on.match(), nft.Accept()))
	}
	if f == nft.IPv6 {
		// The node's own processes connect from the VIP, so their replies are addressed to it.
		rules = append(rules, nft.NewRule("replies to local clients", nft.SourceIsLocal(), nft.Accept()))
	}
	previous := f.Daddr().Map("relay" + f.Version)
	// dup decrements the hop limit but does not check it, so without the first match a packet could
	// loop forever between two directors that do not know each other's MAC addresses.
	forward := nft.All(f.HopLimit().Above(1), nft.DupTo(previous.Counted(), r.Index), nft.DropUncounted())
	// IPVS also passes on packets for which it chose this node, and these look like unknown ones.
	// So a marked service is not relayed if a local process listens on its port. Without socket
	// lookups, no marked service is relayed.
	local := nft.NewRule("marked services of this node", markIsOurs(), nft.HasSocket(), nft.Accept())
	if missing.HasAny(nft.ModuleSocket) {
		local = nft.NewRule("marked services", markIsOurs(), nft.Accept())
	}
	return append(rules,
		nft.NewRule("young connections of marked services",
			markIsOurs(), on.match(), nft.IsTCPWithoutSYN(), isMoving(f), nft.SocketIsWildcard(), forward,
		),
		local,
		nft.NewRule("unknown connections", on.match(), nft.IsTCPWithoutSYN(), forward),
	)
}

func dupModule(f nft.Family) nft.Module {
	if f == nft.IPv4 {
		return nft.ModuleDup4
	}
	return nft.ModuleDup6
}

// Blocked returns the missing module that prevents relaying for all VIPs, or "".
func (r Relay) Blocked(missing nft.Modules) nft.Module {
	var blocked nft.Module
	for vip := range r.To {
		blocked = dupModule(nft.FamilyOf(vip))
		if missing.HasAny(nft.ModuleNFTables) {
			return nft.ModuleNFTables
		}
		if !missing.HasAny(blocked) {
			return ""
		}
	}
	return blocked
}

func isMoving(f nft.Family) nft.Expr { return f.Daddr().In("moving" + f.Version) }
