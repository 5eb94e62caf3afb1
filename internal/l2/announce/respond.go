package announce

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// reaction is the outcome of a received frame. Each group of fields is optional.
type reaction struct {
	// reply is the frame to send for the VIP replyFor.
	reply    []byte
	replyFor netip.Addr
	// claimed is a VIP that the host claimant used as its own.
	claimed  netip.Addr
	claimant ethernet.MAC
	kind     Kind
	// requester requested a VIP from the address requesterMAC.
	requester    requester
	requesterMAC ethernet.MAC
}

// react decodes a frame and returns the reaction to it. Frames from mac, the interface's own address,
// were sent by this process or its kernel, and are ignored.
func (t *vipTable) react(family ethernet.Family, frame []byte, mac ethernet.MAC) (reaction, error) {
	if family == ethernet.IPv4 {
		p, err := ethernet.DecodeARP(frame)
		if err != nil {
			return reaction{}, err
		}
		return t.onARP(p, mac), nil
	}
	p, err := ethernet.DecodeNDP(frame)
	if err != nil {
		return reaction{}, err
	}
	return t.onNDP(p, mac), nil
}

func (t *vipTable) onARP(p ethernet.ARP, mac ethernet.MAC) reaction {
	if p.SenderMAC == mac || p.Source == mac || !p.SenderMAC.IsUnicast() {
		return reaction{}
	}
	var out reaction
	if t.holds(p.SenderIP) {
		out.claimed = p.SenderIP
		out.claimant = p.SenderMAC
		out.kind = arpKind(p)
	}
	// A gratuitous request is an announcement and needs no reply.
	isRequest := p.Op == ethernet.ARPRequest && p.SenderIP != p.TargetIP && t.holds(p.TargetIP)
	toUs := p.Destination == mac || p.Destination == ethernet.Broadcast
	if !isRequest || !toUs {
		return out
	}
	if !p.SenderIP.IsUnspecified() {
		// A standby records the requester too. After a takeover it sends that host a directed announcement, in case the
		// host misses the broadcast.
		out.requester = requester{vip: p.TargetIP, addr: p.SenderIP}
		out.requesterMAC = p.SenderMAC
	}
	if t.announces(p.TargetIP) {
		out.replyFor = p.TargetIP
		out.reply = ethernet.ARP{
			Destination: p.SenderMAC, Source: mac, Op: ethernet.ARPReply,
			SenderMAC: mac, SenderIP: p.TargetIP,
			TargetMAC: p.SenderMAC, TargetIP: p.SenderIP,
		}.Encode()
	}
	return out
}

// arpKind classifies the claim of p's sender address. A kernel that also has the VIP replies to an
// announcement with a frame that looks gratuitous, but is unicast.
func arpKind(p ethernet.ARP) Kind {
	switch {
	case p.SenderIP == p.TargetIP && (p.Destination == ethernet.Broadcast || p.Op == ethernet.ARPRequest):
		return Gratuitous
	case p.Op == ethernet.ARPReply:
		return Answer
	default:
		return Source
	}
}

func (t *vipTable) onNDP(p ethernet.NDP, mac ethernet.MAC) reaction {
	sender := p.SenderMAC()
	if p.Source == mac || sender == mac || !sender.IsUnicast() {
		return reaction{}
	}
	if p.Kind == ethernet.NDPAdvertisement {
		return t.onAdvertisement(p, sender)
	}
	return t.onSolicitation(p, sender, mac)
}

func (t *vipTable) onAdvertisement(p ethernet.NDP, sender ethernet.MAC) reaction {
	if !t.holds(p.Target) {
		return reaction{}
	}
	kind := Answer
	if p.Flags&ethernet.Solicited == 0 {
		kind = Gratuitous
	}
	return reaction{claimed: p.Target, claimant: sender, kind: kind}
}

func (t *vipTable) onSolicitation(p ethernet.NDP, sender, mac ethernet.MAC) reaction {
	var out reaction
	if t.holds(p.From) {
		out.claimed = p.From
		out.claimant = sender
		out.kind = Source
	}
	toUs := p.Destination == mac || p.Destination == ethernet.GroupMAC(ethernet.SolicitedNode(p.Target))
	if !t.holds(p.Target) || !toUs {
		return out
	}
	isDAD := p.From == ethernet.Unspecified6
	if !isDAD {
		out.requester, out.requesterMAC = requester{vip: p.Target, addr: p.From}, sender
	}
	if !t.announces(p.Target) {
		return out
	}
	out.replyFor = p.Target
	flags := ethernet.Override | t.flags[p.Target]
	if isDAD {
		// A host in duplicate address detection has no address to reply to (RFC 4861, 7.2.4).
		out.reply = ethernet.Advertisement(mac, p.Target, ethernet.GroupMAC(ethernet.AllNodes), ethernet.AllNodes, flags)
	} else {
		out.reply = ethernet.Advertisement(mac, p.Target, sender, p.From, ethernet.Solicited|flags)
	}
	return out
}
