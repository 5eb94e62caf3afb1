package announce

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// testVIPs advertises vip4 and vip6, and is a standby for vip4b and vip6b.
func testVIPs() *vipTable {
	table := newVIPTable()
	for vip, to := range map[netip.Addr]role{vip4: active, vip6: active, vip4b: standby, vip6b: standby} {
		table.set(vip, to)
	}
	return table
}

var compareReaction = cmp.AllowUnexported(reaction{}, requester{})

func TestARPReactions(t *testing.T) {
	request := func(destination ethernet.MAC, vip netip.Addr) ethernet.ARP {
		return ethernet.ARP{
			Destination: destination, Source: client, Op: ethernet.ARPRequest,
			SenderMAC: client, SenderIP: client4, TargetIP: vip,
		}
	}
	answer := ethernet.ARP{
		Destination: client, Source: ownMAC, Op: ethernet.ARPReply,
		SenderMAC: ownMAC, SenderIP: vip4, TargetMAC: client, TargetIP: client4,
	}
	toProbe := answer
	toProbe.TargetIP = unspecified4
	probing := request(ethernet.Broadcast, vip4)
	probing.SenderIP = unspecified4
	claimed := func(op ethernet.ARPOp, sender, target netip.Addr) ethernet.ARP {
		return ethernet.ARP{Destination: ethernet.Broadcast, Source: peer, Op: op, SenderMAC: peer, SenderIP: sender, TargetIP: target}
	}
	own := claimed(ethernet.ARPReply, vip4, vip4)
	own.Source, own.SenderMAC = ownMAC, ownMAC
	alone := claimed(ethernet.ARPReply, vip4, vip4)
	alone.Destination = ownMAC
	group := request(ethernet.Broadcast, vip4)
	group.SenderMAC = ethernet.Broadcast

	tests := map[string]struct {
		packet ethernet.ARP
		want   reaction
	}{
		"a broadcast request is answered": {request(ethernet.Broadcast, vip4), reaction{
			replyFor: vip4, reply: answer.Encode(), requester: requester{vip4, client4}, requesterMAC: client,
		}},
		"a unicast cache probe is answered": {request(ownMAC, vip4), reaction{
			replyFor: vip4, reply: answer.Encode(), requester: requester{vip4, client4}, requesterMAC: client,
		}},
		"a probe without a sender is answered but not recorded": {probing, reaction{
			replyFor: vip4, reply: toProbe.Encode(),
		}},
		"a request for a standby VIP is recorded": {request(ethernet.Broadcast, vip4b), reaction{
			requester: requester{vip4b, client4}, requesterMAC: client,
		}},
		"a request to another host is ignored":                 {request(peer, vip4), reaction{}},
		"a request for another address is ignored":             {request(ethernet.Broadcast, router4), reaction{}},
		"a multicast sender is ignored":                        {group, reaction{}},
		"the local kernel's reply is not a claim":              {own, reaction{}},
		"a peer's probe is not a claim":                        {claimed(ethernet.ARPRequest, unspecified4, vip4b), reaction{}},
		"a gratuitous request is a claim and not answered":     {claimed(ethernet.ARPRequest, vip4, vip4), reaction{claimed: vip4, claimant: peer, kind: Gratuitous}},
		"a gratuitous reply is a claim":                        {claimed(ethernet.ARPReply, vip4b, vip4b), reaction{claimed: vip4b, claimant: peer, kind: Gratuitous}},
		"a unicast reply to an announcement is not gratuitous": {alone, reaction{claimed: vip4, claimant: peer, kind: Answer}},
		"an answer for our VIP is a claim":                     {claimed(ethernet.ARPReply, vip4, client4), reaction{claimed: vip4, claimant: peer, kind: Answer}},
		"a request sent from our VIP is a claim":               {claimed(ethernet.ARPRequest, vip4, router4), reaction{claimed: vip4, claimant: peer, kind: Source}},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := testVIPs().onARP(tc.packet, ownMAC)
			if diff := cmp.Diff(tc.want, got, compareReaction, compareAddrs); diff != "" {
				t.Errorf("reaction (-want +got):\n%s", diff)
			}
		})
	}
}

func TestNDPReactions(t *testing.T) {
	request := func(vip netip.Addr) ethernet.NDP {
		group := ethernet.SolicitedNode(vip)
		return ethernet.NDP{
			Destination: ethernet.GroupMAC(group), Source: client, From: client6, To: group,
			Kind: ethernet.NDPSolicitation, Target: vip, LinkLayer: client,
		}
	}
	unicast := request(vip6)
	unicast.Destination, unicast.To, unicast.LinkLayer = ownMAC, vip6, ethernet.MAC{}
	foreign := request(vip6)
	foreign.Destination = peer
	probing := request(vip6)
	probing.From, probing.LinkLayer = ethernet.Unspecified6, ethernet.MAC{}
	probingStandby := request(vip6b)
	probingStandby.From, probingStandby.LinkLayer = ethernet.Unspecified6, ethernet.MAC{}
	unsolicited := ethernet.NDP{
		Destination: ethernet.GroupMAC(ethernet.AllNodes), Source: peer, From: vip6, To: ethernet.AllNodes,
		Kind: ethernet.NDPAdvertisement, Flags: ethernet.Override, Target: vip6, LinkLayer: peer,
	}
	bare := unsolicited
	bare.LinkLayer = ethernet.MAC{}
	solicited := unsolicited
	solicited.Destination, solicited.To, solicited.Flags = ownMAC, router6, ethernet.Override|ethernet.Solicited
	own := unsolicited
	own.Source, own.LinkLayer = ownMAC, ownMAC
	source := request(router6)
	source.From, source.Source, source.LinkLayer = vip6b, peer, peer

	toClient := ethernet.Advertisement(ownMAC, vip6, client, client6, ethernet.Solicited|ethernet.Override)
	tests := map[string]struct {
		packet ethernet.NDP
		want   reaction
	}{
		"a solicitation is answered": {request(vip6), reaction{
			replyFor: vip6, reply: toClient, requester: requester{vip6, client6}, requesterMAC: client,
		}},
		"a unicast probe without an option is answered to its source": {unicast, reaction{
			replyFor: vip6, reply: toClient, requester: requester{vip6, client6}, requesterMAC: client,
		}},
		"duplicate address detection is answered to all, unsolicited": {probing, reaction{
			replyFor: vip6, reply: ethernet.Advertisement(ownMAC, vip6, ethernet.GroupMAC(ethernet.AllNodes), ethernet.AllNodes, ethernet.Override),
		}},
		"a standby ignores duplicate address detection": {probingStandby, reaction{}},
		"a solicitation for a standby VIP is recorded": {request(vip6b), reaction{
			requester: requester{vip6b, client6}, requesterMAC: client,
		}},
		"a solicitation to another host is ignored":                   {foreign, reaction{}},
		"a solicitation for another address is ignored":               {request(router6), reaction{}},
		"an unsolicited advertisement is a claim":                     {unsolicited, reaction{claimed: vip6, claimant: peer, kind: Gratuitous}},
		"an advertisement without an option is a claim by its source": {bare, reaction{claimed: vip6, claimant: peer, kind: Gratuitous}},
		"an answer for our VIP is a claim":                            {solicited, reaction{claimed: vip6, claimant: peer, kind: Answer}},
		"a solicitation sent from our VIP is a claim":                 {source, reaction{claimed: vip6b, claimant: peer, kind: Source}},
		"the local kernel's advertisement is not a claim":             {own, reaction{}},
		"an advertisement of another address is ignored":              {ethernet.NDP{Source: peer, Kind: ethernet.NDPAdvertisement, Target: router6, LinkLayer: peer}, reaction{}},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := testVIPs().onNDP(tc.packet, ownMAC)
			if diff := cmp.Diff(tc.want, got, compareReaction, compareAddrs); diff != "" {
				t.Errorf("reaction (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDirectedFramesRequestNeighborAddress(t *testing.T) {
	request := ethernet.ARP{
		Destination: router, Source: ownMAC, Op: ethernet.ARPRequest,
		SenderMAC: ownMAC, SenderIP: vip4, TargetIP: router4,
	}
	toAll := request
	toAll.Destination = ethernet.Broadcast
	solicit := ethernet.NDP{
		Destination: router, Source: ownMAC, From: vip6, To: router6,
		Kind: ethernet.NDPSolicitation, Target: router6, LinkLayer: ownMAC,
	}
	toGroup := solicit
	toGroup.To = ethernet.SolicitedNode(router6)
	toGroup.Destination = ethernet.MAC{0x33, 0x33, 0xff, 0, 0, 0xfe}
	tests := map[string]struct {
		vip, neighborAddr netip.Addr
		mac               ethernet.MAC
		want              []byte
	}{
		"IPv4":              {vip4, router4, router, request.Encode()},
		"IPv4, unknown MAC": {vip4, router4, ethernet.MAC{}, toAll.Encode()},
		"IPv6":              {vip6, router6, router, solicit.Encode()},
		"IPv6, unknown MAC": {vip6, router6, ethernet.MAC{}, toGroup.Encode()},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, ethernet.Directed(ownMAC, tc.vip, tc.neighborAddr, tc.mac)); diff != "" {
				t.Errorf("frame (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRequestWithoutSource(t *testing.T) {
	p4, err := ethernet.DecodeARP(ethernet.Request(ownMAC, netip.Addr{}, vip4))
	if err != nil || p4.SenderIP != unspecified4 || p4.TargetIP != vip4 || p4.Destination != ethernet.Broadcast {
		t.Errorf("ARP probe: %+v, %v", p4, err)
	}
	p6, err := ethernet.DecodeNDP(ethernet.Request(ownMAC, netip.Addr{}, vip6))
	if err != nil || p6.From != ethernet.Unspecified6 || p6.Target != vip6 || !p6.LinkLayer.IsZero() {
		t.Errorf("NDP probe: %+v, %v", p6, err)
	}
}

func TestCheckBondMode(t *testing.T) {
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
