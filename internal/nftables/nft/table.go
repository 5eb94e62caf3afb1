package nft

import (
	"cmp"
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ElementKey is an entry in the kernel's form: the address, and for a service
// protocol and port, each padded to 32 bits. Clients are not in it.
func ElementKey(k netstate.GuardKey) []byte {
	key := k.VIP.AsSlice()
	if k.Protocol == 0 && k.Port == 0 {
		return key
	}
	key = append(key, byte(k.Protocol), 0, 0, 0)
	key = binary.BigEndian.AppendUint16(key, k.Port)
	return append(key, 0, 0)
}

// AddressIn is the address that a key has in 4 or 16 bytes.
func AddressIn(key []byte) netip.Addr {
	addr, _ := netip.AddrFromSlice(key)
	return addr
}

// Place is the hook and priority of a chain.
// IPVS works at input 98 and 99, and for what the node
// itself sends at output -99 and -98 (NF_IP_PRI_NAT_SRC - 2 and so on of ip_vs_core.c).
// What it sends on passes output and postrouting.
type Place struct {
	Name     string
	Hook     *nftables.ChainHook
	Priority nftables.ChainPriority
	// Kind is that of a filter if it is empty. All chains that translate addresses are
	// asked where their hook's first is (-100 or 100), in the order of their priorities,
	// and the first translation counts.
	Kind nftables.ChainType
}

// Table is the desired content of a table.
type Table struct {
	Sets   []Set
	Chains []Chain
}

// Set is a named set with its desired elements.
type Set struct {
	Set *nftables.Set
	// Elements are to be in it; surplus are in it and are not to be.
	Elements, surplus []nftables.SetElement
	// Replaced says that whatever else is in it goes.
	Replaced bool
}

// Chain is a chain with its desired rules.
type Chain struct {
	Chain *nftables.Chain
	Rules []Rule
	// Kept says that the rules of a chain that is there are not looked at.
	Kept bool
}

// Rule is a rule; its comment stands for all of it, so a rule that changes gets
// another.
type Rule struct {
	Comment string
	Exprs   []expr.Any
}

// In returns the chain that a place has in a table.
func (p Place) In(table *nftables.Table, rules ...Rule) Chain {
	if p.Hook == nil {
		return Chain{Rules: rules, Chain: &nftables.Chain{Table: table, Name: p.Name}}
	}
	accept := nftables.ChainPolicyAccept
	return Chain{Rules: rules, Chain: &nftables.Chain{
		Table: table, Name: p.Name, Type: cmp.Or(p.Kind, nftables.ChainTypeFilter),
		Hooknum: p.Hook, Priority: nftables.ChainPriorityRef(p.Priority), Policy: &accept,
	}}
}

// ServiceType is that of a service: address, protocol and port.
func ServiceType(address nftables.SetDatatype) nftables.SetDatatype {
	return nftables.MustConcatSetType(address, nftables.TypeInetProto, nftables.TypeInetService)
}
