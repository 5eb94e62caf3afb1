package lasthop

import (
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func isDelivered(f nft.Family) nft.Expr { return f.Service().In(deliveredSet(f).Name) }

func isRetained(f nft.Family) nft.Expr { return f.Service().In(retainedSet(f).Name) }

func hasLocalPod(f nft.Family) nft.Expr { return f.Service().In(localSet(f).Name) }

// isBridged matches packets from local pods on the directors' network.
func isBridged(f nft.Family) nft.Expr { return f.Saddr().In(bridgedSet(f).Name) }

// isHairpin matches packets that were translated to the pod that sent them.
func isHairpin(f nft.Family) nft.Expr { return areSamePod(f, f.Saddr(), f.Daddr()) }

// areSamePod matches if both addresses are that of one local pod.
func areSamePod(f nft.Family, first, second nft.AddressField) nft.Expr {
	return nft.Key(first, second).In(hairpinSet(f).Name)
}

// arrivedByTunnel matches packets that arrived on a tunnel device of the family.
func arrivedByTunnel(f nft.Family) nft.Expr {
	device := uint16(unix.ARPHRD_TUNNEL)
	if f == nft.IPv6 {
		device = unix.ARPHRD_TUNNEL6
	}
	return nft.IIFType.Is(device)
}

// arrivedDirectly excludes decapsulated packets, whose source no router has filtered.
func arrivedDirectly() nft.Expr {
	return nft.All(nft.Not(arrivedByTunnel(nft.IPv4)), nft.Not(arrivedByTunnel(nft.IPv6)))
}

// routesBackOut matches packets that would be routed out of the interface on which they arrived. It
// excludes lo, which the kernel reports as the route of any packet from there (nft_fib4_eval in
// nft_fib_ipv4.c). Other packets for a local address have no output interface.
func routesBackOut() nft.Expr { return nft.All(nft.IIFName.IsNot("lo"), nft.RouteOnIIF.IsNot(0)) }

// arrivedByUplink complements routesBackOut for a routed VIP, whose route may use another interface.
func arrivedByUplink() nft.Expr { return nft.IIFName.In(uplinkSet().Name) }

// clampMSS lowers the TCP MSS to the value for the source VIP.
func clampMSS(f nft.Family) nft.Expr {
	return nft.All(nft.SkipInCopies(), nft.MSS.SetTo(f.Saddr().Map(mssMap(f).Name)))
}

// setConnectionMark sets bits in the connection's mark, and keeps the others.
func setConnectionMark(bits uint32) nft.Expr { return nft.CTMark.SetTo(nft.CTMark.Or(bits)) }

// setPacketMark sets bits in the packet's mark, and keeps the others.
func setPacketMark(bits uint32) nft.Expr { return nft.Mark.SetTo(nft.Mark.Or(bits)) }

// connectionReturnsOn matches connections that are marked for an index of netstate.LastHop.Returning.
func connectionReturnsOn(index uint32) nft.Expr {
	return nft.CTMark.And(netstate.ReplyMark | netstate.ReplyLinkMask).Is(netstate.ReplyMark | index)
}
