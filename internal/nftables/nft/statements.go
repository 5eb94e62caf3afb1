package nft

import (
	"net/netip"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Counter counts packets and bytes.
func Counter() Expr { return Expr{&expr.Counter{}} }

// Accept ends the chain. Later chains still see the packet.
func Accept() Expr { return Expr{&expr.Verdict{Kind: expr.VerdictAccept}} }

// Return continues in the chain that jumped to this one.
func Return() Expr { return Expr{&expr.Verdict{Kind: expr.VerdictReturn}} }

// OverRate is OverBurst with a burst of one second.
func OverRate(perSecond uint32) Expr { return OverBurst(perSecond, perSecond) }

// OverBurst is "limit rate over N/second burst N packets".
func OverBurst(perSecond, burst uint32) Expr {
	return Expr{&expr.Limit{Type: expr.LimitTypePkts, Over: true, Rate: uint64(perSecond), Unit: expr.LimitTimeSecond, Burst: burst}}
}

// Drop is "counter drop".
func Drop() Expr { return All(Counter(), DropUncounted()) }

// DropUncounted is "drop".
func DropUncounted() Expr { return Expr{&expr.Verdict{Kind: expr.VerdictDrop}} }

// Reset is "counter reject with tcp reset".
func Reset() Expr { return append(Counter(), &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}) }

// RejectNoRoute is "reject with icmpx no-route".
func RejectNoRoute() Expr {
	return Expr{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_NO_ROUTE}}
}

// NoTrack exempts a packet from connection tracking.
func NoTrack() Expr { return Expr{&expr.Notrack{}} }

// Retrack undoes NoTrack. The only statement that can do so sets the packet's conntrack zone
// (nft_ct_set_zone_eval in nft_ct.c), here to the default zone.
func Retrack() Expr { return ctZone.Set(0) }

// DupTo is "dup to neighbor device index", for the families ip and ip6.
func DupTo(neighbor Value, index int) Expr { return All(SkipInCopies(), neighbor.then(dup(index)...)) }

// DupByRoute is "dup to address", for the families ip and ip6.
func DupByRoute(address Value) Expr { return address.then(&expr.Dup{RegAddr: firstRegister}) }

// DupToDevice is "dup to index", for the family netdev.
func DupToDevice(index int) Expr { return All(SkipInCopies(), dup(index)) }

// dup is listed with the name of the device, which may not exist yet at boot.
func dup(index int) Expr {
	return Expr{
		&expr.Immediate{Register: unix.NFT_REG_2, Data: Uint32(uint32(index))},
		&expr.Dup{RegAddr: firstRegister, RegDev: unix.NFT_REG_2, IsRegDevSet: true},
	}
}

// Masquerade translates the source to an address of the outgoing interface.
func Masquerade() Expr { return Expr{&expr.Masq{}} }

// SNATAddress is "snat to address". A packet keeps its port if that is free.
func SNATAddress(to netip.Addr) Expr {
	return Address(to).then(&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(FamilyOf(to).TableFamily), RegAddrMin: firstRegister})
}

// IdentityDNAT translates the destination to itself, which prevents any later DNAT.
func (f Family) IdentityDNAT() Expr { return f.Daddr().then(f.dnat(0)) }

// DNAT is "dnat to address:port". Port 0 keeps the packet's port.
func DNAT(to netip.AddrPort) Expr {
	f := FamilyOf(to.Addr())
	if to.Port() == 0 {
		return Address(to.Addr()).then(f.dnat(0))
	}
	port := &expr.Immediate{Register: unix.NFT_REG_2, Data: uint16Type.encode(to.Port())}
	return Address(to.Addr()).then(port, f.dnat(port.Register))
}

func (f Family) dnat(portRegister uint32) *expr.NAT {
	return &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.TableFamily), RegAddrMin: firstRegister, RegProtoMin: portRegister}
}
