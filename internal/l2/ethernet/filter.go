package ethernet

import "golang.org/x/net/bpf"

// The socket filters only avoid needless wake-ups; the decoders still validate every frame. The
// filters drop other IPv6 traffic, frames for other hosts or unconfigured VLANs (PACKET_OTHERHOST,
// seen in promiscuous mode), and outgoing frames (PACKET_OUTGOING, seen on some kernels).

// MaxFrameLen is the number of bytes read per frame, far more than ARP and NDP need.
const MaxFrameLen = 2048

// packetMulticast is the highest of the packet types addressed to this host: PACKET_HOST,
// PACKET_BROADCAST and PACKET_MULTICAST (linux/if_packet.h).
const packetMulticast = 2

// ARPFilter passes ARP requests and replies to this host.
func ARPFilter() []bpf.Instruction { return arpFilter(bpf.JumpGreaterThan) }

// ARPReplyFilter passes ARP replies to this host.
func ARPReplyFilter() []bpf.Instruction { return arpFilter(bpf.JumpNotEqual) }

// arpFilter drops an operation if its comparison with that of a reply is true.
func arpFilter(drop bpf.JumpTest) []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: packetMulticast, SkipTrue: 5},
		bpf.LoadAbsolute{Off: 12, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: etherTypeARP, SkipTrue: 3},
		bpf.LoadAbsolute{Off: HeaderLen + 6, Size: 2},
		bpf.JumpIf{Cond: drop, Val: uint32(ARPReply), SkipTrue: 1},
		bpf.RetConstant{Val: MaxFrameLen},
		bpf.RetConstant{Val: 0},
	}
}

// NDPFilter passes neighbor solicitations and advertisements to this host.
func NDPFilter() []bpf.Instruction { return ndpFilter(uint32(NDPSolicitation)) }

// AdvertisementFilter passes neighbor advertisements to this host.
func AdvertisementFilter() []bpf.Instruction { return ndpFilter(uint32(NDPAdvertisement)) }

func ndpFilter(lowestType uint32) []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: packetMulticast, SkipTrue: 8},
		bpf.LoadAbsolute{Off: 12, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: etherTypeIP6, SkipTrue: 6},
		bpf.LoadAbsolute{Off: HeaderLen + 6, Size: 2}, // Next header and hop limit.
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: protocolICMPv6<<8 | ndpHopLimit, SkipTrue: 4},
		bpf.LoadAbsolute{Off: HeaderLen + ip6Len, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpLessThan, Val: lowestType, SkipTrue: 2},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: uint32(NDPAdvertisement), SkipTrue: 1},
		bpf.RetConstant{Val: MaxFrameLen},
		bpf.RetConstant{Val: 0},
	}
}
