package arming

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

var vip = statetest.Host(200)

// fixture is an active director and its kernel, which has one VIP.
type fixture struct {
	*Armer
	peers peers.Set
	stop  context.CancelFunc

	kernelMu sync.Mutex
	expiry   time.Time
}

func (f *fixture) Install(failstatic.Settings) error { return nil }

func (f *fixture) Arm(_ string, vips []netip.Addr, lifetime time.Duration) error {
	f.kernelMu.Lock()
	defer f.kernelMu.Unlock()
	if len(vips) > 0 {
		f.expiry = time.Now().Add(lifetime)
	}
	return nil
}

func (f *fixture) Armed(string) ([]netip.Addr, error) {
	f.kernelMu.Lock()
	defer f.kernelMu.Unlock()
	if time.Now().Before(f.expiry) {
		return []netip.Addr{vip}, nil
	}
	return nil, nil
}

func (f *fixture) Remove(link string) error { return f.Arm(link, []netip.Addr{vip}, 0) }

func (f *fixture) loseTo(member gossip.Member) {
	member.DirectClaims = []gossip.Claim{{Epoch: 2}}
	f.peers.Gossip.Members = []gossip.Member{member}
	f.Hold(vip)
}

func (f *fixture) seeAnnouncement() {
	_ = f.Remove("eth0")
	f.Claimed(vip)
}

func TestKernelIsArmedOnlyOnLastActiveDirector(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(*fixture)
		after time.Duration
		want  bool
	}{
		"active for a day":    {func(*fixture) {}, 24 * time.Hour, true},
		"stalled":             {func(f *fixture) { f.Hold(vip) }, time.Hour, true},
		"stalled for long":    {func(f *fixture) { f.Hold(vip) }, failstatic.Lifetime, false},
		"VIP deleted":         {func(f *fixture) { f.Drop(vip) }, 0, false},
		"running successor":   {func(f *fixture) { f.loseTo(gossip.Member{Liveness: statetest.Alive}) }, 0, false},
		"dead successor":      {func(f *fixture) { f.loseTo(gossip.Member{Liveness: statetest.Dead}) }, 0, true},
		"earlier version":     {func(f *fixture) { f.peers.List = []peers.Peer{{LacksFailStatic: true}} }, 0, false},
		"address conflict":    {(*fixture).seeAnnouncement, time.Second, true},
		"terminated":          {func(f *fixture) { f.stop() }, time.Minute, true},
		"terminated long ago": {func(f *fixture) { f.stop() }, exitLifetime, false},
		"announcement of a successor": {func(f *fixture) {
			f.seeAnnouncement()
			f.Hold(vip)
		}, time.Hour, false},
		"isolated": {func(f *fixture) {
			f.env.SetGroup(0, state.Group{Decision: election.Decision{Isolated: true}})
			f.Hold(vip)
		}, 0, false},
		"unplugged": {func(f *fixture) {
			f.env.Update(func(v *state.View) { v.Links = []state.Link{{Interface: "eth0", Link: netdev.Link{Index: 2}}} })
			f.Hold(vip)
		}, 0, false},
		"terminated after a handover": {func(f *fixture) {
			f.env.SetGroup(0, state.Group{Role: state.Role{Holder: "lb-2"}})
			f.stop()
		}, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			f := &fixture{stop: cancel}
			f.Armer = New(statetest.NewEnv(1, &f.peers), f, "eth0", func() bool { return true })
			f.Update(f.env.View())
			f.Advertise(vip)
			go func() { _ = f.Run(ctx) }()
			synctest.Wait()
			tc.event(f)
			f.Update(f.env.View())
			time.Sleep(tc.after + time.Millisecond)
			if armed, _ := f.Armed("eth0"); (len(armed) > 0) != tc.want {
				t.Errorf("%s: the armed VIPs are %v, want armed = %t", name, armed, tc.want)
			}
		})
	}
}
