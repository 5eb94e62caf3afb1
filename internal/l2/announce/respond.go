package announce

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// roles says what we are to each VIP: the pool's, and those of them that we
// announce. What is announced is held too.
type roles struct {
	held, announced map[netip.Addr]struct{}
}

func (r roles) holds(addr netip.Addr) bool     { _, ok := r.held[addr]; return ok }
func (r roles) announces(addr netip.Addr) bool { _, ok := r.announced[addr]; return ok }

// asker is a neighbour that wants to know where a VIP is.
type asker struct {
	vip, addr netip.Addr
}

// reaction is what follows from a received frame. Each part may be missing.
type reaction struct {
	// answer is the frame to send for answered.
	answer   []byte
	answered netip.Addr
	// claimed is the VIP that claimant spoke for, in the form kind.
	claimed  netip.Addr
	claimant ethernet.MAC
	kind     Kind
	// asked is who asked, from which MAC.
	asked    asker
	askedMAC ethernet.MAC
}

// onARP decides about a received ARP packet. mac is our own: what comes from
// it is ours or our kernel's, and asks and claims nothing.
func (r roles) onARP(p ethernet.ARP, mac ethernet.MAC) reaction {
	if p.SenderMAC == mac || p.Source == mac || !p.SenderMAC.IsStation() {
		return reaction{}
	}
	var out reaction
	if r.holds(p.SenderIP) {
		out.claimed, out.claimant, out.kind = p.SenderIP, p.SenderMAC, arpKind(p)
	}
	// One who announces an address is not asking for it.
	asks := p.Op == ethernet.ARPRequest && p.SenderIP != p.TargetIP && r.holds(p.TargetIP)
	toUs := p.Destination == mac || p.Destination == ethernet.Broadcast
	if !asks || !toUs {
		return out
	}
	if !p.SenderIP.IsUnspecified() {
		out.asked, out.askedMAC = asker{vip: p.TargetIP, addr: p.SenderIP}, p.SenderMAC
	}
	if r.announces(p.TargetIP) {
		out.answered = p.TargetIP
		out.answer = ethernet.ARP{
			Destination: p.SenderMAC, Source: mac, Op: ethernet.ARPReply,
			SenderMAC: mac, SenderIP: p.TargetIP,
			TargetMAC: p.SenderMAC, TargetIP: p.SenderIP,
		}.Encode()
	}
	return out
}

// arpKind returns how p claims its sender's address. A kernel that has the VIP too
// answers an announcement of ours by a frame that looks like one, but comes to us alone.
func arpKind(p ethernet.ARP) Kind {
	switch {
	case p.SenderIP == p.TargetIP && p.Destination == ethernet.Broadcast:
		return Gratuitous
	case p.Op == ethernet.ARPReply:
		return Answer
	default:
		return Source
	}
}

// onNDP decides about a received solicitation or advertisement, as onARP does.
func (r roles) onNDP(p ethernet.NDP, mac ethernet.MAC) reaction {
	if p.Source == mac || p.LinkLayer == mac {
		return reaction{}
	}
	// An asker that leaves its address out, as it may in a unicast probe, is
	// where its frame came from.
	sender := p.LinkLayer
	if sender.IsZero() {
		sender = p.Source
	}
	if !sender.IsStation() {
		return reaction{}
	}
	if p.Kind == ethernet.NDPAdvertisement {
		return r.onAdvertisement(p, sender)
	}
	return r.onSolicitation(p, sender, mac)
}

func (r roles) onAdvertisement(p ethernet.NDP, sender ethernet.MAC) reaction {
	if !r.holds(p.Target) {
		return reaction{}
	}
	// What is sent to all may be the answer to a probe from ::, or unasked.
	kind := Answer
	if p.Flags&ethernet.Solicited == 0 {
		kind = Gratuitous
	}
	return reaction{claimed: p.Target, claimant: sender, kind: kind}
}

func (r roles) onSolicitation(p ethernet.NDP, sender, mac ethernet.MAC) reaction {
	var out reaction
	if r.holds(p.From) {
		out.claimed, out.claimant, out.kind = p.From, sender, Source
	}
	toUs := p.Destination == mac || p.Destination == ethernet.GroupMAC(ethernet.SolicitedNode(p.Target))
	if !r.holds(p.Target) || !toUs {
		return out
	}
	probed := p.From == ethernet.NoAddress6
	if !probed {
		out.asked, out.askedMAC = asker{vip: p.Target, addr: p.From}, sender
	}
	if !r.announces(p.Target) {
		return out
	}
	out.answered = p.Target
	if probed {
		// Who probes has no address yet to be answered at (RFC 4861, 7.2.4).
		out.answer = ethernet.Advertisement(mac, p.Target, ethernet.GroupMAC(ethernet.AllNodes), ethernet.AllNodes, ethernet.Override)
	} else {
		out.answer = ethernet.Advertisement(mac, p.Target, sender, p.From, ethernet.Solicited|ethernet.Override)
	}
	return out
}
