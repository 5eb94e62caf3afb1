package ethernet

import (
	"encoding/binary"
	"net/netip"
)

// Gratuitous returns the frames that announce to all hosts that vip is at mac. For IPv4 it returns
// a request and a reply, because some stacks accept only one of them (RFC 5227, 3). The reply
// repeats the sender's MAC address as the target's, which Linux checks (RFC 5944, 4.6).
func Gratuitous(mac MAC, vip netip.Addr) [][]byte { return GratuitousFor(mac, mac, vip, 0) }

// GratuitousFor is like Gratuitous, but sends from source on behalf of mac. Neighbors update their
// caches, while switches learn nothing about mac. An IPv6 advertisement also gets the given flags.
func GratuitousFor(source, mac MAC, vip netip.Addr, flags NDPFlags) [][]byte {
	if vip.Is4() {
		p := ARP{
			Destination: Broadcast, Source: source, Op: ARPRequest,
			SenderMAC: mac, SenderIP: vip, TargetIP: vip,
		}
		request := p.Encode()
		p.Op, p.TargetMAC = ARPReply, mac
		return [][]byte{request, p.Encode()}
	}
	return [][]byte{NDP{
		Destination: GroupMAC(AllNodes), Source: source, From: vip, To: AllNodes,
		Kind: NDPAdvertisement, Flags: Override | flags, Target: vip, LinkLayer: mac,
	}.Encode()}
}

// GratuitousTo returns the first frame of GratuitousFor with a unicast destination (for IPv6, see RFC 6085).
func GratuitousTo(destination, mac MAC, vip netip.Addr, flags NDPFlags) []byte {
	frame := GratuitousFor(mac, mac, vip, flags)[0]
	copy(frame, destination[:])
	return frame
}

// Advertisement returns a neighbor advertisement for vip.
func Advertisement(mac MAC, vip netip.Addr, destination MAC, to netip.Addr, flags NDPFlags) []byte {
	return NDP{
		Destination: destination, Source: mac, From: vip, To: to,
		Kind: NDPAdvertisement, Flags: flags, Target: vip, LinkLayer: mac,
	}.Encode()
}

// Directed returns a request from vip for a neighbor's own address. The neighbor caches vip as a
// side effect (RFC 826; RFC 4861, 7.2.3), even if it ignores gratuitous announcements. If
// neighborMAC is zero, the request is broadcast or multicast.
func Directed(mac MAC, vip, neighbor netip.Addr, neighborMAC MAC) []byte {
	if vip.Is4() {
		p := ARP{
			Destination: neighborMAC, Source: mac, Op: ARPRequest,
			SenderMAC: mac, SenderIP: vip, TargetIP: neighbor,
		}
		if neighborMAC.IsZero() {
			p.Destination = Broadcast
		}
		return p.Encode()
	}
	p := NDP{
		Destination: neighborMAC, Source: mac, From: vip, To: neighbor,
		Kind: NDPSolicitation, Target: neighbor, LinkLayer: mac,
	}
	if neighborMAC.IsZero() {
		p.To = SolicitedNode(neighbor)
		p.Destination = GroupMAC(p.To)
	}
	return p.Encode()
}

// ProbeMAC is the target hardware address of the ARP requests of Request. Hosts ignore that field.
// Like ProbeFlowLabel, it keeps the kernel of a stopped director from answering, so it must not change.
var ProbeMAC = MAC{0x02, 0x4c, 0x56, 0x53, 0, 2}

// ProbeFlowLabel is the flow label of the solicitations of Request.
const ProbeFlowLabel = 0x4c56

// HasProbeMark reports whether a valid ARP or NDP frame has ProbeMAC or ProbeFlowLabel. Among replies, only those of
// a lone director's rules do.
func HasProbeMark(frame []byte) bool {
	if p, err := DecodeARP(frame); err == nil {
		return p.TargetMAC == ProbeMAC
	}
	return binary.BigEndian.Uint16(frame[HeaderLen+2:]) == ProbeFlowLabel
}

// Request returns a broadcast ARP request or a multicast neighbor solicitation for target. If from
// is the zero Addr, the request has no sender address and updates no cache.
func Request(mac MAC, from, target netip.Addr) []byte {
	if target.Is4() {
		if !from.IsValid() {
			from = netip.IPv4Unspecified()
		}
		return ARP{
			Destination: Broadcast, Source: mac, Op: ARPRequest,
			SenderMAC: mac, SenderIP: from, TargetMAC: ProbeMAC, TargetIP: target,
		}.Encode()
	}
	group := SolicitedNode(target)
	p := NDP{
		Destination: GroupMAC(group), Source: mac, From: Unspecified6, To: group,
		Kind: NDPSolicitation, Target: target,
	}
	if from.IsValid() {
		p.From, p.LinkLayer = from, mac
	}
	frame := p.Encode()
	binary.BigEndian.PutUint16(frame[HeaderLen+2:], ProbeFlowLabel)
	return frame
}

// SourceFor selects the source address of a request for target: an address in the target's subnet,
// else any of its family, else the zero Addr.
func SourceFor(target netip.Addr, own []netip.Prefix) netip.Addr {
	var source netip.Addr
	for _, prefix := range own {
		addr, ok := Normalize(prefix.Addr())
		if !ok || FamilyOf(addr) != FamilyOf(target) || addr == target {
			continue
		}
		if prefix.Contains(target) {
			return addr
		}
		if !source.IsValid() {
			source = addr
		}
	}
	return source
}
