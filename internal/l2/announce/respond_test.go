package announce

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// testRoles hold vip4 and vip6, announced, and vip4b and vip6b, not.
func testRoles() roles {
	return roles{
		held:      setOf([]netip.Addr{vip4, vip4b, vip6, vip6b}),
		announced: setOf([]netip.Addr{vip4, vip6}),
	}
}

var compareReaction = cmp.AllowUnexported(reaction{}, asker{})

func TestARPReactions(t *testing.T) {
	ask := func(destination ethernet.MAC, vip netip.Addr) ethernet.ARP {
		return ethernet.ARP{
			Destination: destination, Source: client, Op: ethernet.ARPRequest,
			SenderMAC: client, SenderIP: client4, TargetIP: vip,
		}
	}
	answer := ethernet.ARP{
		Destination: client, Source: ours, Op: ethernet.ARPReply,
		SenderMAC: ours, SenderIP: vip4, TargetMAC: client, TargetIP: client4,
	}
	toProbe := answer
	toProbe.TargetIP = nobody4
	probing := ask(ethernet.Broadcast, vip4)
	probing.SenderIP = nobody4
	claimed := func(op ethernet.ARPOp, sender, target netip.Addr) ethernet.ARP {
		return ethernet.ARP{Destination: ethernet.Broadcast, Source: peer, Op: op, SenderMAC: peer, SenderIP: sender, TargetIP: target}
	}
	own := claimed(ethernet.ARPReply, vip4, vip4)
	own.Source, own.SenderMAC = ours, ours
	alone := claimed(ethernet.ARPReply, vip4, vip4)
	alone.Destination = ours
	group := ask(ethernet.Broadcast, vip4)
	group.SenderMAC = ethernet.Broadcast

	tests := map[string]struct {
		packet ethernet.ARP
		want   reaction
	}{
		"a broadcast request is answered": {ask(ethernet.Broadcast, vip4), reaction{
			answered: vip4, answer: answer.Encode(), asked: asker{vip4, client4}, askedMAC: client,
		}},
		"a unicast probe of a neighbour cache is answered": {ask(ours, vip4), reaction{
			answered: vip4, answer: answer.Encode(), asked: asker{vip4, client4}, askedMAC: client,
		}},
		"a probe without a sender is answered and teaches nothing": {probing, reaction{
			answered: vip4, answer: toProbe.Encode(),
		}},
		"a request for a VIP of a standby is remembered": {ask(ethernet.Broadcast, vip4b), reaction{
			asked: asker{vip4b, client4}, askedMAC: client,
		}},
		"a request to another station is not ours":     {ask(peer, vip4), reaction{}},
		"a request for somebody else is not ours":      {ask(ethernet.Broadcast, router4), reaction{}},
		"a sender that is no station gets no answer":   {group, reaction{}},
		"what our kernel says is no claim":             {own, reaction{}},
		"a probe for our VIP by a peer is no claim":    {claimed(ethernet.ARPRequest, nobody4, vip4b), reaction{}},
		"a gratuitous request is a claim, no question": {claimed(ethernet.ARPRequest, vip4, vip4), reaction{claimed: vip4, claimant: peer, kind: Gratuitous}},
		"a gratuitous reply is a claim":                {claimed(ethernet.ARPReply, vip4b, vip4b), reaction{claimed: vip4b, claimant: peer, kind: Gratuitous}},
		"a kernel's answer to an announcement is none": {alone, reaction{claimed: vip4, claimant: peer, kind: Answer}},
		"an answer for our VIP is a claim":             {claimed(ethernet.ARPReply, vip4, client4), reaction{claimed: vip4, claimant: peer, kind: Answer}},
		"a request sent from our VIP is a claim":       {claimed(ethernet.ARPRequest, vip4, router4), reaction{claimed: vip4, claimant: peer, kind: Source}},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := testRoles().onARP(tc.packet, ours)
			if diff := cmp.Diff(tc.want, got, compareReaction, compareAddrs); diff != "" {
				t.Errorf("reaction (-want +got):\n%s", diff)
			}
		})
	}
}

func TestNDPReactions(t *testing.T) {
	ask := func(vip netip.Addr) ethernet.NDP {
		group := ethernet.SolicitedNode(vip)
		return ethernet.NDP{
			Destination: ethernet.GroupMAC(group), Source: client, From: client6, To: group,
			Kind: ethernet.NDPSolicitation, Target: vip, LinkLayer: client,
		}
	}
	unicast := ask(vip6)
	unicast.Destination, unicast.To, unicast.LinkLayer = ours, vip6, ethernet.MAC{}
	foreign := ask(vip6)
	foreign.Destination = peer
	probing := ask(vip6)
	probing.From, probing.LinkLayer = ethernet.NoAddress6, ethernet.MAC{}
	probingStandby := ask(vip6b)
	probingStandby.From, probingStandby.LinkLayer = ethernet.NoAddress6, ethernet.MAC{}
	unsolicited := ethernet.NDP{
		Destination: ethernet.GroupMAC(ethernet.AllNodes), Source: peer, From: vip6, To: ethernet.AllNodes,
		Kind: ethernet.NDPAdvertisement, Flags: ethernet.Override, Target: vip6, LinkLayer: peer,
	}
	bare := unsolicited
	bare.LinkLayer = ethernet.MAC{}
	solicited := unsolicited
	solicited.Destination, solicited.To, solicited.Flags = ours, router6, ethernet.Override|ethernet.Solicited
	own := unsolicited
	own.Source, own.LinkLayer = ours, ours
	source := ask(router6)
	source.From, source.Source, source.LinkLayer = vip6b, peer, peer

	toClient := ethernet.Advertisement(ours, vip6, client, client6, ethernet.Solicited|ethernet.Override)
	tests := map[string]struct {
		packet ethernet.NDP
		want   reaction
	}{
		"a solicitation is answered": {ask(vip6), reaction{
			answered: vip6, answer: toClient, asked: asker{vip6, client6}, askedMAC: client,
		}},
		"a unicast probe without an option is answered to where it came from": {unicast, reaction{
			answered: vip6, answer: toClient, asked: asker{vip6, client6}, askedMAC: client,
		}},
		"duplicate address detection is answered to all, unsolicited": {probing, reaction{
			answered: vip6, answer: ethernet.Advertisement(ours, vip6, ethernet.GroupMAC(ethernet.AllNodes), ethernet.AllNodes, ethernet.Override),
		}},
		"duplicate address detection on a standby is left alone": {probingStandby, reaction{}},
		"a solicitation for a VIP of a standby is remembered": {ask(vip6b), reaction{
			asked: asker{vip6b, client6}, askedMAC: client,
		}},
		"a solicitation to another station is not ours":     {foreign, reaction{}},
		"a solicitation for somebody else is not ours":      {ask(router6), reaction{}},
		"an unsolicited advertisement is a claim":           {unsolicited, reaction{claimed: vip6, claimant: peer, kind: Gratuitous}},
		"one without an option is a claim by its sender":    {bare, reaction{claimed: vip6, claimant: peer, kind: Gratuitous}},
		"an answer for our VIP is a claim":                  {solicited, reaction{claimed: vip6, claimant: peer, kind: Answer}},
		"a solicitation sent from our VIP is a claim":       {source, reaction{claimed: vip6b, claimant: peer, kind: Source}},
		"what our kernel advertises is no claim":            {own, reaction{}},
		"an advertisement of another address is no concern": {ethernet.NDP{Source: peer, Kind: ethernet.NDPAdvertisement, Target: router6, LinkLayer: peer}, reaction{}},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := testRoles().onNDP(tc.packet, ours)
			if diff := cmp.Diff(tc.want, got, compareReaction, compareAddrs); diff != "" {
				t.Errorf("reaction (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDirectedFramesAskTheNeighbour(t *testing.T) {
	request := ethernet.ARP{
		Destination: router, Source: ours, Op: ethernet.ARPRequest,
		SenderMAC: ours, SenderIP: vip4, TargetIP: router4,
	}
	toAll := request
	toAll.Destination = ethernet.Broadcast
	solicit := ethernet.NDP{
		Destination: router, Source: ours, From: vip6, To: router6,
		Kind: ethernet.NDPSolicitation, Target: router6, LinkLayer: ours,
	}
	toGroup := solicit
	toGroup.To = ethernet.SolicitedNode(router6)
	toGroup.Destination = ethernet.MAC{0x33, 0x33, 0xff, 0, 0, 0xfe}
	tests := map[string]struct {
		vip, neighbour netip.Addr
		mac            ethernet.MAC
		want           []byte
	}{
		"IPv4":                  {vip4, router4, router, request.Encode()},
		"IPv4, MAC not known":   {vip4, router4, ethernet.MAC{}, toAll.Encode()},
		"IPv6":                  {vip6, router6, router, solicit.Encode()},
		"IPv6, its MAC unknown": {vip6, router6, ethernet.MAC{}, toGroup.Encode()},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, ethernet.Directed(ours, tc.vip, tc.neighbour, tc.mac)); diff != "" {
				t.Errorf("frame (-want +got):\n%s", diff)
			}
		})
	}
}

func TestProbesNameNoSender(t *testing.T) {
	p4, err := ethernet.DecodeARP(ethernet.Question(ours, netip.Addr{}, vip4))
	if err != nil || p4.SenderIP != nobody4 || p4.TargetIP != vip4 || p4.Destination != ethernet.Broadcast {
		t.Errorf("ARP probe: %+v, %v", p4, err)
	}
	p6, err := ethernet.DecodeNDP(ethernet.Question(ours, netip.Addr{}, vip6))
	if err != nil || p6.From != ethernet.NoAddress6 || p6.Target != vip6 || !p6.LinkLayer.IsZero() {
		t.Errorf("neighbour probe: %+v, %v", p6, err)
	}
}

func TestBondsThatRewriteARPAreRefused(t *testing.T) {
	tests := map[string]bool{
		"": true, "balance-rr": true, "active-backup": true, "balance-xor": true, "broadcast": true, "802.3ad": true,
		"balance-tlb": false, "balance-alb": false,
	}
	for mode, want := range tests {
		if err := CheckBondMode(mode); (err == nil) != want || !want && !errors.Is(err, ErrBondMode) {
			t.Errorf("mode %q: got %v, want it accepted: %v", mode, err, want)
		}
	}
}
