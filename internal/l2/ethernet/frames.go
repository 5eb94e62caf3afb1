package ethernet

import "net/netip"

// Gratuitous returns the frames that tell everybody on the segment that vip is
// at mac. Of ARP's two forms some stacks take only one, so IPv4 sends both
// (RFC 5227, 3, and RFC 5944, 4.6: a reply must repeat the sender's MAC as the
// target's, and Linux checks that).
func Gratuitous(mac MAC, vip netip.Addr) [][]byte { return GratuitousFor(mac, mac, vip) }

// GratuitousFor returns the same frames about another station, sent by source: switches
// learn nothing from them, and neighbours where vip is.
func GratuitousFor(source, mac MAC, vip netip.Addr) [][]byte {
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
		Kind: NDPAdvertisement, Flags: Override, Target: vip, LinkLayer: mac,
	}.Encode()}
}

// Advertisement returns a neighbour advertisement for vip. The router flag is
// never set: a neighbour would take a director for a default router.
func Advertisement(mac MAC, vip netip.Addr, destination MAC, to netip.Addr, flags NDPFlags) []byte {
	return NDP{
		Destination: destination, Source: mac, From: vip, To: to,
		Kind: NDPAdvertisement, Flags: flags, Target: vip, LinkLayer: mac,
	}.Encode()
}

// Directed returns a frame that asks one neighbour for its own address on
// behalf of vip, which makes it learn where vip is (RFC 826; RFC 4861, 7.2.3).
// Neighbours that ignore what they did not ask for still heed a question. A
// zero neighbourMAC is not known: then everybody is asked.
func Directed(mac MAC, vip, neighbour netip.Addr, neighbourMAC MAC) []byte {
	if vip.Is4() {
		p := ARP{
			Destination: neighbourMAC, Source: mac, Op: ARPRequest,
			SenderMAC: mac, SenderIP: vip, TargetIP: neighbour,
		}
		if neighbourMAC.IsZero() {
			p.Destination = Broadcast
		}
		return p.Encode()
	}
	p := NDP{
		Destination: neighbourMAC, Source: mac, From: vip, To: neighbour,
		Kind: NDPSolicitation, Target: neighbour, LinkLayer: mac,
	}
	if neighbourMAC.IsZero() {
		p.To = SolicitedNode(neighbour)
		p.Destination = GroupMAC(p.To)
	}
	return p.Encode()
}

// Question returns a frame that asks everybody for target, on behalf of the
// node's own address from. If that is the zero Addr it names no sender, so that
// nobody learns from it.
func Question(mac MAC, from, target netip.Addr) []byte {
	if target.Is4() {
		if !from.IsValid() {
			from = netip.IPv4Unspecified()
		}
		return ARP{
			Destination: Broadcast, Source: mac, Op: ARPRequest,
			SenderMAC: mac, SenderIP: from, TargetIP: target,
		}.Encode()
	}
	group := SolicitedNode(target)
	p := NDP{
		Destination: GroupMAC(group), Source: mac, From: NoAddress6, To: group,
		Kind: NDPSolicitation, Target: target,
	}
	if from.IsValid() {
		p.From, p.LinkLayer = from, mac
	}
	return p.Encode()
}

// SourceFor returns which of a node's own addresses to ask for a target from: one of a
// network that the target is in, else any of its family, else the zero Addr.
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
