package director

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

// An active director that cannot renew its Lease must not stop because of an unverified frame.
func TestPeerClaimCountsOnlyIfVerified(t *testing.T) {
	for name, tc := range map[string]struct {
		owners []ethernet.MAC
		err    error
		silent bool
	}{
		"the peer answers":     {[]ethernet.MAC{stranger, macOf2}, nil, true},
		"no host answers":      {nil, nil, false},
		"another host answers": {[]ethernet.MAC{stranger}, nil, false},
		"the probe is invalid": {[]ethernet.MAC{macOf2}, neighbor.ErrStalled, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &fakeLeases{}
				p := active(t, l, t.TempDir())
				p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", MAC: macOf2.String(), Live: true}})
				l.setUnavailable(true)
				advance(10 * time.Second)
				p.node.setOwners(vip1.Addr, tc.owners...)
				p.node.mu.Lock()
				p.node.probeErr = tc.err
				p.node.mu.Unlock()
				p.receive(announce.Claim{VIP: vip1.Addr, MAC: macOf2})
				if !p.leads(0) {
					t.Fatal("stopped before the claim was verified")
				}
				advance(time.Second)
				if p.leads(0) == tc.silent {
					t.Errorf("active: %t", p.leads(0))
				}
			})
		})
	}
}

func TestClaimsOfOtherHostsChangeNoRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		p := active(t, l, t.TempDir())
		l.setUnavailable(true)
		p.node.setOwners(vip1.Addr, rogue)
		for range 600 {
			advance(100 * time.Millisecond)
			for _, kind := range []announce.Kind{announce.Gratuitous, announce.Answer, announce.Source} {
				p.receive(announce.Claim{VIP: vip1.Addr, MAC: rogue, Kind: kind})
			}
			if !p.Announces(vip1.Addr) {
				t.Fatal("another host silenced the active director")
			}
		}
		p.spy.locked(func() {
			if p.spy.defended == 0 || len(p.spy.repeated) != 0 {
				t.Errorf("defended %d times, repeated %v", p.spy.defended, p.spy.repeated)
			}
		})
	})
}

func TestStandbyReportsMissingAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		w := &fakeGossip{view: gossip.View{Members: []gossip.Member{
			{
				Node: "lb-2", Liveness: statetest.Alive,
				State: gossip.State{MAC: macOf2.String(), Claims: []gossip.Claim{{Epoch: 4, Confirmed: true}}},
			},
		}}}
		renew(l)
		p := startGossipingMember(t, w, l, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.plan(vip1)
		for range 190 {
			renew(l)
			advance(time.Second)
		}
		if got, want := p.Status().Unseen, map[int32]string{0: "lb-2"}; !maps.Equal(got, want) {
			t.Errorf("unseen = %v, want %v", got, want)
		}
		changes := p.changes()
		p.receive(announce.Claim{VIP: vip1.Addr, MAC: macOf2, Kind: announce.Gratuitous})
		advance(time.Second)
		if len(p.Status().Unseen) > 0 || p.changes() == changes {
			t.Errorf("after an announcement: unseen = %v, %d status changes", p.Status().Unseen, p.changes()-changes)
		}
	})
}
