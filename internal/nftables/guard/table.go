package guard

import (
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// tableName is the name of the guard's tables: one of the family inet, and one each of
// ip and ip6 for what only these can do.
const tableName = "lvs-operator"

// inetTable is the table of the family inet, which holds all that is in no other.
func inetTable() *nftables.Table {
	return &nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}
}

// The chains, in the order in which a packet meets them.
var (
	// At the priority of raw: before connection tracking at -200, whose NAT rules
	// (kube-proxy's, host ports) and verdicts (INVALID, for a director sees half of a
	// conversation) pass untracked packets by.
	prerouting      = nft.Place{Name: "prerouting", Hook: nftables.ChainHookPrerouting, Priority: -300}
	synchronisation = nft.Place{Name: "sync", Hook: nftables.ChainHookPrerouting, Priority: -300}
	// Behind connection tracking, before anybody asks what it found.
	lostIn = nft.Place{Name: "lost-in", Hook: nftables.ChainHookPrerouting, Priority: -199}
	// After everybody's filters, and before IPVS.
	mark = nft.Place{Name: "mark", Hook: nftables.ChainHookInput, Priority: 90}
	// Behind IPVS, which at 99 may have come later or earlier than a chain of ours.
	reveal = nft.Place{Name: "reveal", Hook: nftables.ChainHookInput, Priority: 100}
	relay  = nft.Place{Name: "input", Hook: nftables.ChainHookInput, Priority: 101}
	// What is left is for this node, or for a service that is missing.
	missing = nft.Place{Name: "missing", Hook: nftables.ChainHookInput, Priority: 102}
	waiting = nft.Place{Name: "waiting"} // no hook: the one before goes there
	// Before the first chains of others, at the priority of raw.
	unmark  = nft.Place{Name: "unmark", Hook: nftables.ChainHookOutput, Priority: -310}
	output  = nft.Place{Name: "output", Hook: nftables.ChainHookOutput, Priority: -300}
	lostOut = nft.Place{Name: "lost-out", Hook: nftables.ChainHookOutput, Priority: -199}
	// Before kube-proxy's and the rules for host ports.
	pin = nft.Place{Name: "pin", Hook: nftables.ChainHookOutput, Priority: -110, Kind: nftables.ChainTypeNAT}
	// Before and behind the network plugins' masquerading.
	source  = nft.Place{Name: "source", Hook: nftables.ChainHookPostrouting, Priority: 90, Kind: nftables.ChainTypeNAT}
	turn    = nft.Place{Name: "turn", Hook: nftables.ChainHookPostrouting, Priority: 99}
	turnEnd = nft.Place{Name: "turn-end", Hook: nftables.ChainHookPostrouting, Priority: 101}
)

// describe returns the whole table, as far as the kernel has the modules for it.
func describe(s Settings) nft.Table {
	var t nft.Table
	holdEntries(&t)
	track(&t, s.Uplink, s.Links, s.Missing)
	schedule(&t, s.Directors)
	hide(&t, s.Directors != nil)
	relayUnknown(&t, s.Relay, s.Missing)
	dropMissing(&t, s.Missing)
	protectSync(&t, s.Sync)
	t.Omit(s.Missing)
	// The library would number the sets by a variable that it does not lock.
	for i := range t.Sets {
		t.Sets[i].Set.ID = uint32(i + 1)
	}
	return t
}

// entrySets are the sets that hold entries, with what they are keyed by. The marks are
// maps from services to their marks.
var entrySets = map[string]nftables.SetDatatype{
	"vips4": nftables.TypeIPAddr, "services4": nft.ServiceType(nftables.TypeIPAddr), "marks4": nft.ServiceType(nftables.TypeIPAddr),
	"vips6": nftables.TypeIP6Addr, "services6": nft.ServiceType(nftables.TypeIP6Addr), "marks6": nft.ServiceType(nftables.TypeIP6Addr),
	"proxied4": nft.ServiceType(nftables.TypeIPAddr), "proxied6": nft.ServiceType(nftables.TypeIP6Addr),
	"internal4": nft.ServiceType(nftables.TypeIPAddr), "internal6": nft.ServiceType(nftables.TypeIP6Addr),
	"restricted4": nft.ServiceType(nftables.TypeIPAddr), "restricted6": nft.ServiceType(nftables.TypeIP6Addr),
}

// holdEntries adds the sets of the entries.
func holdEntries(t *nft.Table) {
	names := []string{"vips", "services", "marks", "proxied", "internal", restrictedSet}
	for _, f := range nft.Families {
		for _, name := range names {
			t.Sets = append(t.Sets, nft.Set{Set: entrySet(name + f.Name)})
		}
	}
}

func entrySet(name string) *nftables.Set {
	s := &nftables.Set{Table: inetTable(), Name: name, KeyType: entrySets[name], KeyByteOrder: binaryutil.BigEndian}
	switch name[:len(name)-1] {
	case "marks":
		s.IsMap, s.DataType = true, nftables.TypeMark
	case restrictedSet:
		s.IsMap, s.DataType = true, nftables.TypeVerdict
	}
	return s
}
