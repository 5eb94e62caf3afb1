package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Family holds the parameters in which the rules for IPv4 and IPv6 differ.
type Family struct {
	NFProto byte
	// Version is "4" or "6". Set names and rule comments end with it.
	Version string
	// Source, Dest and HopLimit are offsets in the network header.
	Source, Dest, HopLimit uint32
	AddressLen             uint32
	// NextRegister is the 32-bit register that follows a loaded address.
	NextRegister uint32
	AddressType  nftables.SetDatatype
	// TableFamily is ip or ip6.
	TableFamily nftables.TableFamily
}

// The address families.
var (
	IPv4 = Family{unix.NFPROTO_IPV4, "4", 12, 16, 8, 4, unix.NFT_REG32_00 + 1, nftables.TypeIPAddr, nftables.TableFamilyIPv4}
	IPv6 = Family{unix.NFPROTO_IPV6, "6", 8, 24, 7, 16, unix.NFT_REG32_00 + 4, nftables.TypeIP6Addr, nftables.TableFamilyIPv6}

	Families = [...]Family{IPv4, IPv6}
)

// FamilyOf returns the family of an address.
func FamilyOf(addr netip.Addr) Family {
	if addr.Is4() {
		return IPv4
	}
	return IPv6
}

// Contains reports whether an address belongs to the family.
func (f Family) Contains(addr netip.Addr) bool { return addr.Is4() == (f == IPv4) }

// NewSet returns a set whose name ends with the family's version.
func (f Family) NewSet(table *nftables.Table, name string, key nftables.SetDatatype) *nftables.Set {
	return &nftables.Set{Table: table, Name: name + f.Version, KeyType: key, KeyByteOrder: binaryutil.BigEndian}
}

// NewMap is like NewSet, but returns a map.
func (f Family) NewMap(table *nftables.Table, name string, key, value nftables.SetDatatype) *nftables.Set {
	s := f.NewSet(table, name, key)
	s.IsMap, s.DataType = true, value
	return s
}

// ServiceType is the key type for a service: address, protocol and port. See ServiceKey.
func (f Family) ServiceType() nftables.SetDatatype {
	return nftables.MustConcatSetType(f.AddressType, nftables.TypeInetProto, nftables.TypeInetService)
}

// Rule returns a rule that applies only to the family. Its comment ends with ", IPv4" or ", IPv6".
func (f Family) Rule(comment string, parts ...[]expr.Any) Rule {
	return NewRule(comment+", IPv"+f.Version, f.Match(), Concat(parts...))
}

// Match matches packets of the family.
func (f Family) Match() []expr.Any { return MetaIs(expr.MetaKeyNFPROTO, []byte{f.NFProto}) }

// LoadAddress loads the address at an offset of the network header.
func (f Family) LoadAddress(offset uint32) []expr.Any {
	return LoadPayload(expr.PayloadBaseNetworkHeader, offset, f.AddressLen)
}

// StoreAddress writes the loaded address at an offset of the network header. It updates no checksum.
func (f Family) StoreAddress(offset uint32) []expr.Any {
	return []expr.Any{&expr.Payload{
		OperationType: expr.PayloadWrite, SourceRegister: reg, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: f.AddressLen,
	}}
}

// AddressIn matches if the address at the offset is in the named set.
func (f Family) AddressIn(offset uint32, set string) []expr.Any {
	return Concat(f.LoadAddress(offset), InSet(set))
}

// IsVIP matches if the address at the offset is in the table's set vips4 or vips6.
func (f Family) IsVIP(offset uint32) []expr.Any { return f.AddressIn(offset, "vips"+f.Version) }

// IsNotVIP is the inverse of IsVIP.
func (f Family) IsNotVIP(offset uint32) []expr.Any { return Not(f.IsVIP(offset)) }

// LoadService loads the destination address, protocol and port into adjacent registers.
func (f Family) LoadService() []expr.Any { return f.loadPort(f.Dest, 2) }

// LoadSourcePort is LoadService for the source.
func (f Family) LoadSourcePort() []expr.Any { return f.loadPort(f.Source, 0) }

func (f Family) loadPort(address, port uint32) []expr.Any {
	return append(f.LoadAddress(address),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: f.NextRegister},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: port, Len: 2, DestRegister: f.NextRegister + 1},
	)
}

// ServiceIn matches if the packet's service is in the set.
func (f Family) ServiceIn(s *nftables.Set) []expr.Any { return Concat(f.LoadService(), InSet(s.Name)) }

// ServiceVerdict applies the verdict that a map has for the packet's service, if any.
func (f Family) ServiceVerdict(m *nftables.Set) []expr.Any {
	return append(f.LoadService(), &expr.Lookup{SourceRegister: reg, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: m.Name})
}

// IdentityDNAT translates the destination to itself, which prevents any later DNAT.
func (f Family) IdentityDNAT() []expr.Any {
	return append(f.LoadAddress(f.Dest), &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.NFProto), RegAddrMin: reg})
}

// DropClients returns one rule for each range of clients, which drops their packets.
func (f Family) DropClients(clients []netstate.ClientRange) [][]expr.Any {
	rules := make([][]expr.Any, 0, len(clients))
	for _, refused := range clients {
		first, last, _ := refused.Bounds()
		inRange := &expr.Range{Op: expr.CmpOpEq, Register: reg, FromData: first.AsSlice(), ToData: last.AsSlice()}
		rules = append(rules, Concat(f.LoadAddress(f.Source), []expr.Any{inRange}, Drop()))
	}
	return rules
}
