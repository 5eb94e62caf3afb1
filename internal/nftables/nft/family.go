package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Family holds the parameters in which the rules for IPv4 and IPv6 differ.
type Family struct {
	// Version is "4" or "6". Set names and rule comments end with it.
	Version     string
	AddressLen  uint32
	AddressType nftables.SetDatatype
	// TableFamily is ip or ip6.
	TableFamily nftables.TableFamily

	// Offsets in the network header.
	source, dest, hopLimit, protocol uint32
	// The protocol numbers of ICMP and of an encapsulated packet.
	icmp, tunnel byte
	nextHop      expr.RtKey
}

// The address families.
var (
	IPv4 = Family{
		Version: "4", AddressLen: 4, AddressType: nftables.TypeIPAddr, TableFamily: nftables.TableFamilyIPv4,
		source: 12, dest: 16, hopLimit: 8, protocol: 9,
		icmp: unix.IPPROTO_ICMP, tunnel: unix.IPPROTO_IPIP, nextHop: expr.RtNexthop4,
	}
	IPv6 = Family{
		Version: "6", AddressLen: 16, AddressType: nftables.TypeIP6Addr, TableFamily: nftables.TableFamilyIPv6,
		source: 8, dest: 24, hopLimit: 7, protocol: 6,
		icmp: unix.IPPROTO_ICMPV6, tunnel: unix.IPPROTO_IPV6, nextHop: expr.RtNexthop6,
	}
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

// maxVIPs is the capacity of a VIPSet. It takes 1 MiB of buckets.
const maxVIPs = 98000

// VIPSet returns the set for ToVIP and FromVIP. Its size makes it a plain hash table, which is several
// times faster than a growing one.
func (f Family) VIPSet(table *nftables.Table) *nftables.Set {
	s := f.NewSet(table, "vips", f.AddressType)
	s.Size = maxVIPs
	return s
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
func (f Family) Rule(comment string, parts ...Expr) Rule {
	return NewRule(comment+", IPv"+f.Version, f.Match(), All(parts...))
}

// Match matches packets of the family.
func (f Family) Match() Expr { return NFProto.Is(byte(f.TableFamily)) }

// Saddr is "ip saddr" or "ip6 saddr". Setting it updates no checksum.
func (f Family) Saddr() AddressField { return NetworkHeader.Address(f, f.source) }

// Daddr is Saddr for the destination.
func (f Family) Daddr() AddressField { return NetworkHeader.Address(f, f.dest) }

// HopLimit is "ip ttl" or "ip6 hoplimit".
func (f Family) HopLimit() Selector[byte] { return NetworkHeader.Byte(f.hopLimit) }

// NextHop is "rt ip nexthop".
func (f Family) NextHop() Value {
	return Value{f.AddressLen, func(register uint32) Expr { return Expr{&expr.Rt{Key: f.nextHop, Register: register}} }}
}

// Service is "ip daddr . meta l4proto . th dport".
func (f Family) Service() Value { return Key(f.Daddr(), L4Proto, DPort) }

// Readdress is "ip daddr set" or "ip6 daddr set" for a packet without a transport checksum.
func (f Family) Readdress(to Operand) Expr {
	header := NetworkHeader
	if f == IPv4 {
		header.checksum = 10
	}
	return header.Address(f, f.dest).SetTo(to)
}
