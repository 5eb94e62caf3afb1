package nft

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Slot is a number from 0 that selects one of several destinations.
type Slot struct{ number Value }

// RoundRobin is "numgen inc mod slots".
func RoundRobin(slots int) Slot {
	return Slot{loadedBy(Expr{&expr.Numgen{Register: firstRegister, Modulus: uint32(slots), Type: unix.NFT_NG_INCREMENTAL}})}
}

// Hash is "jhash address mod slots seed seed".
func Hash(address AddressField, slots int, seed uint32) Slot {
	return Slot{loadedBy(address.then(&expr.Hash{
		SourceRegister: firstRegister, DestRegister: firstRegister,
		Length: address.size, Modulus: uint32(slots), Seed: seed, Type: expr.HashTypeJenkins,
	}))}
}

// literal is a lookup in an anonymous set, which Table.Queue creates together with the rule.
type literal struct {
	*expr.Lookup
	set      nftables.Set
	elements []nftables.SetElement
}

// IsOneOf is "slot { 1, 2 }".
func (s Slot) IsOneOf(numbers []int) Expr {
	lookup := literal{Lookup: &expr.Lookup{SourceRegister: firstRegister}, set: nftables.Set{Name: "__set%d", KeyType: nftables.TypeInteger}}
	for _, number := range numbers {
		lookup.elements = append(lookup.elements, nftables.SetElement{Key: Uint32(uint32(number))})
	}
	return s.number.then(lookup)
}

// DNAT is "dnat to slot map { 0 : address . port }". If any port is 0, packets keep their ports.
func (s Slot) DNAT(f Family, to []netip.AddrPort) Expr {
	result := nftables.MustConcatSetType(f.AddressType, nftables.TypeInetService)
	dnat := f.dnat(registerAfter(f.AddressLen))
	if slices.ContainsFunc(to, func(target netip.AddrPort) bool { return target.Port() == 0 }) {
		result = f.AddressType
		dnat = f.dnat(0)
	}
	lookup := literal{
		Lookup: mapLookup("", firstRegister),
		set:    nftables.Set{Name: "__map%d", IsMap: true, KeyType: nftables.TypeInteger, DataType: result},
	}
	for number, target := range to {
		data := slices.Concat(target.Addr().AsSlice(), uint16Type.encode(target.Port()), []byte{0, 0})
		lookup.elements = append(lookup.elements, nftables.SetElement{Key: Uint32(uint32(number)), Val: data[:result.Bytes]})
	}
	return s.number.then(lookup, dnat)
}

// queue creates the set, and returns the lookup that refers to it.
func (l literal) queue(conn *nftables.Conn, table *nftables.Table) (*expr.Lookup, error) {
	set := l.set
	set.Table = table
	set.Anonymous = true
	set.Constant = true
	set.ID = setIDs.Add(1)
	set.Size = uint32(len(l.elements))
	lookup := *l.Lookup
	lookup.SetName = set.Name
	lookup.SetID = set.ID
	if err := conn.AddSet(&set, nil); err != nil {
		return nil, err
	}
	// AddSet would put all elements into one message, which may be too long. The kernel accepts further messages
	// until a rule uses the set, but the library does so only for named sets.
	set.Anonymous = false
	return &lookup, QueueElements(conn, &set, nil, l.elements)
}
