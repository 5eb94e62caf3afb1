package guard

import (
	"cmp"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
)

// tableName is the name of the guard's tables: one of the family inet, and one each of
// ip and ip6 for what only these can do.
const tableName = "lvs-operator"

// inetTable is the table of the family inet, which holds all that is in no other.
func inetTable() *nftables.Table {
	return &nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}
}

// place is where in a packet's way a chain is. The chains are listed here in the order
// in which a packet meets them. IPVS works at input 98 and 99, and for what the node
// itself sends at output -99 and -98 (NF_IP_PRI_NAT_SRC - 2 and so on of ip_vs_core.c).
// What it sends on passes output and postrouting.
type place struct {
	name     string
	hook     *nftables.ChainHook
	priority nftables.ChainPriority
	// kind is that of a filter if it is empty. All chains that translate addresses are
	// asked where their hook's first is (-100 or 100), in the order of their priorities,
	// and the first translation counts.
	kind nftables.ChainType
}

var (
	// At the priority of raw: before connection tracking at -200, whose NAT rules
	// (kube-proxy's, host ports) and verdicts (INVALID, for a director sees half of a
	// conversation) pass untracked packets by.
	prerouting      = place{name: "prerouting", hook: nftables.ChainHookPrerouting, priority: -300}
	synchronisation = place{name: "sync", hook: nftables.ChainHookPrerouting, priority: -300}
	// Behind connection tracking, before anybody asks what it found.
	lostIn = place{name: "lost-in", hook: nftables.ChainHookPrerouting, priority: -199}
	// After everybody's filters, and before IPVS.
	mark = place{name: "mark", hook: nftables.ChainHookInput, priority: 90}
	// Behind IPVS, which at 99 may have come later or earlier than a chain of ours.
	reveal = place{name: "reveal", hook: nftables.ChainHookInput, priority: 100}
	relay  = place{name: "input", hook: nftables.ChainHookInput, priority: 101}
	// What is left is for this node, or for a service that is missing.
	missing = place{name: "missing", hook: nftables.ChainHookInput, priority: 102}
	waiting = place{name: "waiting"} // no hook: the one before goes there
	// Before the first chains of others, at the priority of raw.
	unmark  = place{name: "unmark", hook: nftables.ChainHookOutput, priority: -310}
	output  = place{name: "output", hook: nftables.ChainHookOutput, priority: -300}
	lostOut = place{name: "lost-out", hook: nftables.ChainHookOutput, priority: -199}
	// Before kube-proxy's and the rules for host ports.
	pin = place{name: "pin", hook: nftables.ChainHookOutput, priority: -110, kind: nftables.ChainTypeNAT}
	// Before and behind the network plugins' masquerading.
	source  = place{name: "source", hook: nftables.ChainHookPostrouting, priority: 90, kind: nftables.ChainTypeNAT}
	turn    = place{name: "turn", hook: nftables.ChainHookPostrouting, priority: 99}
	turnEnd = place{name: "turn-end", hook: nftables.ChainHookPostrouting, priority: 101}
)

// describe returns the whole table, as far as the kernel has the modules for it.
func describe(s Settings) table {
	var t table
	t.holdEntries()
	t.track(s.Uplink, s.Links, s.Missing)
	t.schedule(s.Directors)
	t.hide(s.Directors != nil)
	t.relayUnknown(s.Relay, s.Missing)
	t.dropMissing(s.Missing)
	t.protectSync(s.Sync)
	t.omit(s.Missing)
	// The library would number the sets by a variable that it does not lock.
	for i := range t.sets {
		t.sets[i].set.ID = uint32(i + 1)
	}
	return t
}

// table is what the guard is made of.
type table struct {
	sets   []set
	chains []chain
}

type set struct {
	set *nftables.Set
	// elements are to be in it; surplus are in it and are not to be.
	elements, surplus []nftables.SetElement
	// replaced says that whatever else is in it goes.
	replaced bool
}

type chain struct {
	chain *nftables.Chain
	rules []rule
	// kept says that the rules of a chain that is there are not looked at.
	kept bool
}

// rule is a rule; its comment stands for all of it, so a rule that changes gets
// another.
type rule struct {
	comment string
	exprs   []expr.Any
}

// in returns the chain that a place has in a table.
func (p place) in(table *nftables.Table, rules ...rule) chain {
	if p.hook == nil {
		return chain{rules: rules, chain: &nftables.Chain{Table: table, Name: p.name}}
	}
	accept := nftables.ChainPolicyAccept
	return chain{rules: rules, chain: &nftables.Chain{
		Table: table, Name: p.name, Type: cmp.Or(p.kind, nftables.ChainTypeFilter),
		Hooknum: p.hook, Priority: nftables.ChainPriorityRef(p.priority), Policy: &accept,
	}}
}

// entrySets are the sets that hold entries, with what they are keyed by. The marks are
// maps from services to their marks.
var entrySets = map[string]nftables.SetDatatype{
	"vips4": nftables.TypeIPAddr, "services4": serviceType(nftables.TypeIPAddr), "marks4": serviceType(nftables.TypeIPAddr),
	"vips6": nftables.TypeIP6Addr, "services6": serviceType(nftables.TypeIP6Addr), "marks6": serviceType(nftables.TypeIP6Addr),
	"proxied4": serviceType(nftables.TypeIPAddr), "proxied6": serviceType(nftables.TypeIP6Addr),
	"internal4": serviceType(nftables.TypeIPAddr), "internal6": serviceType(nftables.TypeIP6Addr),
	"restricted4": serviceType(nftables.TypeIPAddr), "restricted6": serviceType(nftables.TypeIP6Addr),
}

// serviceType is that of a service: address, protocol and port.
func serviceType(address nftables.SetDatatype) nftables.SetDatatype {
	return nftables.MustConcatSetType(address, nftables.TypeInetProto, nftables.TypeInetService)
}

// holdEntries adds the sets of the entries.
func (t *table) holdEntries() {
	names := []string{"vips", "services", "marks", "proxied", "internal", restrictedSet}
	for _, f := range families {
		for _, name := range names {
			t.sets = append(t.sets, set{set: entrySet(name + f.name)})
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
