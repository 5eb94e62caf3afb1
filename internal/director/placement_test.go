package director

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

var backGateway = netstate.Key{Addr: netip.MustParseAddr("10.0.0.1")}

func backLink(running bool) netdev.Link {
	return netdev.Link{
		Name: "eth1", Index: 424243, Up: true, Running: running, MAC: net.HardwareAddr{2, 0, 0, 0, 1, 1},
		Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.2/24")},
	}
}

// setBackLink adds or changes eth1. The zero Link deletes it.
func (n *fakeNode) setBackLink(link netdev.Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.secondary["eth1"] = link
	if watcher := n.watchers["eth1"]; watcher != nil {
		watcher <- link
	}
}

// joinWithGateway adds backGateway to the pool, and delivers its plan.
func (p *process) joinWithGateway() {
	settings := pool()
	settings.Gateways = []netip.Addr{backGateway.Addr}
	p.Join(settings)
	d := plan.Desired{Stored: plan.Stored{Key: backGateway, State: netstate.New(), Gateway: netip.PrefixFrom(backGateway.Addr, 24)}}
	d.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: backGateway.Addr}] = netstate.Address{}
	d.State.Guard[netstate.GuardKey{VIP: backGateway.Addr}] = netstate.Present{}
	p.Plans.Program(d)
}

func TestGatewayAddsInterfaceAndSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dir := &fakeLeases{}, t.TempDir()
		first := active(t, l, dir)
		check := func(when string, p *process) {
			prepared, _ := p.node.fake.Node()
			_, answers := p.node.fake.State().Addresses[netstate.AddressKey{Link: "eth1", Addr: backGateway.Addr}]
			d, _ := p.Plans.Plan(backGateway)
			if !slices.Equal(prepared.Secondary, []string{"eth1"}) || !answers || !p.Announces(backGateway.Addr) || !d.Gateway.IsValid() {
				t.Errorf("%s: prepared %+v, kernel answers: %t, gateway %s, %+v", when, prepared, answers, d.Gateway, p.Status())
			}
		}
		primary := first.LinkOf(vip1.Addr)
		first.node.setBackLink(backLink(true))
		first.joinWithGateway()
		advance(3 * time.Second)
		check("added", first)
		if first.LinkOf(vip1.Addr) != primary || first.LinkOf(backGateway.Addr) == primary {
			t.Error("the primary was restarted, or has the gateway")
		}
		l.setUnavailable(true)
		first.stop()
		second := start(t, "lb-1", first.node, l, dir)
		advance(5 * time.Second)
		check("restarted without the API server", second)
	})
}

func TestFailedSecondaryLinkHandsOver(t *testing.T) {
	unaddressed, balanced := backLink(true), backLink(true)
	unaddressed.Addresses, balanced.BondMode = nil, "balance-alb"
	for name, tc := range map[string]struct {
		link    netdev.Link
		peerToo bool
		want    string
	}{
		"no carrier": {backLink(false), false, "lb-2"}, "deleted": {netdev.Link{}, false, "lb-2"},
		"no address": {unaddressed, false, "lb-2"}, "unsupported bond": {balanced, false, "lb-2"},
		"on both directors": {backLink(false), true, "lb-1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &fakeLeases{}
			first, _ := pair(t, l)
			first.node.setBackLink(backLink(true))
			first.joinWithGateway()
			advance(3 * time.Second)
			first.node.setBackLink(tc.link)
			advance(200 * time.Millisecond)
			first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true, Impaired: tc.peerToo}})
			advance(300 * time.Millisecond)
			if status := first.Status(); l.holder() != tc.want || status.Interfaces.Failure.Reason != v1alpha1.ReasonLinkDown || status.Waiting.Reason != "" {
				t.Errorf("%s: holder %q, want %s and a candidate with a fault: %+v", name, l.holder(), tc.want, status)
			}
		})
	}
}

func TestDirectorStartsWithFailedSecondaryLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setBackLink(backLink(false))
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.joinWithGateway()
		p.SetPeers(peers.Rank{}, nil)
		p.plan(vip1)
		advance(6 * time.Second)
		if !p.Announces(vip1.Addr) || p.Announces(backGateway.Addr) {
			t.Errorf("want only the VIP on the primary announced: %+v", p.Status())
		}
		n.setOwners(backGateway.Addr, stranger)
		n.setBackLink(backLink(true))
		advance(time.Second)
		if !slices.Equal(p.Status().Occupied, []netip.Addr{backGateway.Addr}) {
			t.Errorf("the gateway was not checked when its link came up: %+v", p.Status())
		}
	})
}

func TestNetworkThatOnlyPeerHasIsFaultOnceUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		back := peers.Interface{MAC: macOf3.String(), Addresses: backLink(true).Addresses}
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, MAC: macOf2.String(), Secondary: []peers.Interface{back}}})
		advance(time.Second)
		unused := p.view().WorstFault()
		p.joinWithGateway()
		advance(time.Second)
		if used := p.view().WorstFault(); unused.Kind != state.NoFault || used.Kind != state.Down {
			t.Errorf("fault %+v without the gateway, and %+v with it", unused, used)
		}
		p.node.mu.Lock()
		defer p.node.mu.Unlock()
		if !slices.Contains(p.node.directors, back.MAC) {
			t.Errorf("the guard knows %v, want %s too", p.node.directors, back.MAC)
		}
	})
}

func TestGatewayIsNotReservedAsNextHop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, settings := active(t, &fakeLeases{}, t.TempDir()), pool()
		before := p.Local().Gateways
		settings.Gateways = []netip.Addr{gateway}
		p.Join(settings)
		advance(time.Second)
		if len(before) != 1 || len(p.Local().Gateways) != 0 {
			t.Errorf("next hops were %v and are %v", before, p.Local().Gateways)
		}
	})
}
