package capture

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/net/bpf"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// The filters compare the last 32 bits of an address. The recorder compares all of it.

const (
	// snapLen covers the headers of a tunneled ICMPv6 error, and those that it quotes.
	snapLen = 192
	// maxFilteredServers keeps jumps within their range. With more servers, the filter tests only the client.
	maxFilteredServers = 64

	etherTypeARP = 0x0806
	// Offsets of the addresses in an ARP packet, and of the end of an NDP message's target.
	arpSender, arpTarget, ndpTarget = 14, 24, 20
)

// layout describes an IP version. The offsets of the source and the destination are those of their last 32 bits.
type layout struct {
	version, etherType, tunnel, icmp uint32
	protocol                         int
	addresses                        [2]int
}

var (
	ipv4 = layout{version: 4, etherType: 0x0800, tunnel: protocolIPIP, icmp: protocolICMP, protocol: 9, addresses: [2]int{12, 16}}
	ipv6 = layout{version: 6, etherType: 0x86dd, tunnel: protocolIPv6, icmp: protocolICMPv6, protocol: 6, addresses: [2]int{20, 36}}
)

func layoutOf(addr netip.Addr) layout {
	if addr.Is4() {
		return ipv4
	}
	return ipv6
}

// skipHeader moves X past an IP header.
func (l layout) skipHeader(a *assembler) {
	if l == ipv4 {
		a.load(0, 1)
		a.add(bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: 0xf}, bpf.ALUOpConstant{Op: bpf.ALUOpMul, Val: 4})
	} else {
		a.add(bpf.LoadConstant{Dst: bpf.RegA, Val: ipv6HeaderLen})
	}
	a.advance()
}

func suffix(addr netip.Addr) uint32 {
	bytes := addr.As16()
	return binary.BigEndian.Uint32(bytes[12:])
}

// flowFilter passes the packets between the client and the VIP or a server, also in a tunnel or an ICMP error,
// and ARP or NDP for the VIP.
func flowFilter(q telemetry.TraceQuery, servers []netip.Addr) []bpf.Instruction {
	a := &assembler{}
	ip := layoutOf(q.Target.VIP)
	a.add(bpf.LoadExtension{Num: bpf.ExtProto})
	if ip == ipv4 {
		matchARP(a, q.Target.VIP)
	}
	skipTunnel(a, ip)
	skipICMP(a, q.Target.VIP)
	a.load(ip.protocol, 1)
	a.jumpIf(bpf.JumpNotEqual, uint32(q.Target.Key().Protocol), "drop")
	for end, offset := range ip.addresses {
		a.load(offset, 4)
		a.add(bpf.StoreScratch{Src: bpf.RegA, N: end})
	}
	ip.skipHeader(a)
	for clientEnd := range 2 {
		matchEnds(a, q, servers, clientEnd)
	}
	return a.finish()
}

// matchARP expects the EtherType in A, and leaves it there for other protocols.
func matchARP(a *assembler, vip netip.Addr) {
	a.jumpIf(bpf.JumpNotEqual, etherTypeARP, "no ARP")
	for _, offset := range []int{arpSender, arpTarget} {
		a.load(offset, 4)
		a.jumpIf(bpf.JumpEqual, suffix(vip), "accept")
	}
	a.jump("drop")
	a.label("no ARP")
}

// skipTunnel expects the EtherType in A, and leaves X at an IP header of the inner version.
func skipTunnel(a *assembler, inner layout) {
	for _, outer := range []layout{ipv4, ipv6} {
		a.jumpIf(bpf.JumpNotEqual, outer.etherType, "other version")
		a.load(outer.protocol, 1)
		a.jumpIf(bpf.JumpNotEqual, inner.tunnel, "inner")
		outer.skipHeader(a)
		a.jump("inner")
		a.label("other version")
	}
	a.jump("drop")
	a.label("inner")
	a.load(0, 1)
	a.add(bpf.ALUOpConstant{Op: bpf.ALUOpShiftRight, Val: 4})
	a.jumpIf(bpf.JumpNotEqual, inner.version, "drop")
}

// skipICMP decides on NDP, and moves X to the packet that another ICMP message quotes.
func skipICMP(a *assembler, vip netip.Addr) {
	ip := layoutOf(vip)
	a.load(ip.protocol, 1)
	a.jumpIf(bpf.JumpNotEqual, ip.icmp, "no ICMP")
	ip.skipHeader(a)
	if ip == ipv6 {
		a.load(0, 1)
		a.jumpIf(bpf.JumpLessThan, uint32(ethernet.NDPSolicitation), "no NDP")
		a.load(ndpTarget, 4)
		a.jumpIf(bpf.JumpEqual, suffix(vip), "accept")
		a.jump("drop")
		a.label("no NDP")
	}
	a.add(bpf.LoadConstant{Dst: bpf.RegA, Val: icmpHeaderLen})
	a.advance()
	a.label("no ICMP")
}

// matchEnds accepts a packet whose source (0) or destination (1) is the client. It expects X at the ports, and
// the addresses in the scratch memory.
func matchEnds(a *assembler, q telemetry.TraceQuery, servers []netip.Addr, clientEnd int) {
	serverEnd := 1 - clientEnd
	if q.Client.IsValid() {
		a.add(bpf.LoadScratch{Dst: bpf.RegA, N: clientEnd})
		a.jumpIf(bpf.JumpNotEqual, suffix(q.Client), "no match")
	} else {
		a.load(2*clientEnd, 2)
		a.jumpIf(bpf.JumpNotEqual, uint32(q.ClientPort), "no match")
	}
	a.add(bpf.LoadScratch{Dst: bpf.RegA, N: serverEnd})
	if len(servers) > maxFilteredServers {
		a.jumpIf(bpf.JumpNotEqual, suffix(q.Target.VIP), "accept")
	} else {
		for _, server := range servers {
			a.jumpIf(bpf.JumpEqual, suffix(server), "accept")
		}
		a.jumpIf(bpf.JumpNotEqual, suffix(q.Target.VIP), "no match")
	}
	a.load(2*serverEnd, 2)
	a.jumpIf(bpf.JumpEqual, uint32(q.Target.Port), "accept")
	a.label("no match")
}

// arrivalFilter passes the incoming packets of any client that can start a flow to the target.
func arrivalFilter(target telemetry.Target) []bpf.Instruction {
	const packetHost = 0 // linux/if_packet.h
	a := &assembler{}
	ip := layoutOf(target.VIP)
	a.add(bpf.LoadExtension{Num: bpf.ExtType})
	a.jumpIf(bpf.JumpNotEqual, packetHost, "drop")
	a.add(bpf.LoadExtension{Num: bpf.ExtProto})
	a.jumpIf(bpf.JumpNotEqual, ip.etherType, "drop")
	a.load(ip.addresses[1], 4)
	a.jumpIf(bpf.JumpNotEqual, suffix(target.VIP), "drop")
	a.load(ip.protocol, 1)
	a.jumpIf(bpf.JumpNotEqual, uint32(target.Key().Protocol), "drop")
	ip.skipHeader(a)
	if target.IsTCP() {
		a.load(tcpFlagsOffset, 1)
		a.jumpIf(bpf.JumpBitsNotSet, flagSYN, "drop")
	}
	a.load(2, 2)
	a.jumpIf(bpf.JumpEqual, uint32(target.Port), "accept")
	return a.finish()
}
