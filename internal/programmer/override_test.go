package programmer

import (
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestPeerHealthOverridesLocalChecksForMH(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.setHealth(rs1, health.Up)
		b.setHealth(rs2, health.Up)
		for key, scheduler := range map[netstate.Key]string{vip1: "mh", vip2: "wrr"} {
			d := plantest.ScheduledBy(scheduler, key, rs1, rs2)
			for k := range d.State.Destinations {
				d.Checks[k] = []plan.Check{{Probe: health.Probe{Target: health.Target{Type: health.TCP, Addr: k.Addr, Port: 80}}}}
			}
			b.Program(d)
		}
		wantWeight := func(when string, key netstate.Key, want uint32) {
			t.Helper()
			b.EnqueueAll()
			synctest.Wait()
			if got := b.fake.State().Destinations[plantest.Destination(key, rs1)].Weight; got != want {
				t.Errorf("%s: weight in %s = %d, want %d", when, key, got, want)
			}
		}
		wantWeight("no peer", vip1, 1)
		followed, ownFirst, stale := PeerStatuses{}, PeerStatuses{OwnFirst: true}, PeerStatuses{Stale: true}
		peerReports := func(status health.Status, peer PeerStatuses) {
			b.setPeer(func(d plan.Desired) PeerStatuses {
				statuses := map[netstate.DestinationKey]health.Status{plantest.Destination(d.Key, rs1): status}
				return PeerStatuses{Statuses: statuses, OwnFirst: peer.OwnFirst, Stale: peer.Stale}
			})
		}
		peerReports(health.Down, followed)
		wantWeight("peer down", vip1, 0)
		wantWeight("peer down, wrr", vip2, 1)
		if got := b.fake.State().Destinations[plantest.Destination(vip1, rs2)].Weight; got != 1 {
			t.Errorf("weight of an unreported server = %d, want 1", got)
		}
		peerReports(health.Down, ownFirst)
		wantWeight("peer down, OwnFirst", vip1, 1)
		peerReports(health.Down, stale)
		wantWeight("peer down, Stale", vip1, 0)
		b.setHealth(rs1, health.Down)
		peerReports(health.Up, followed)
		wantWeight("locally down, peer up", vip1, 1)
		peerReports(health.Up, ownFirst)
		wantWeight("locally down, peer up, OwnFirst", vip1, 0)
		peerReports(health.Up, stale)
		wantWeight("locally down, peer up, Stale", vip1, 0)
		b.setHealth(rs1, health.Unknown)
		wantWeight("locally unknown, peer up, Stale", vip1, 1)
		peerReports(health.Up, ownFirst)
		wantWeight("locally unknown, peer up, OwnFirst", vip1, 1)
		peerReports(health.Down, ownFirst)
		wantWeight("locally unknown, peer down, OwnFirst", vip1, 0)
		b.setHealth(rs1, health.Up)
		b.setPeer(nil)
		wantWeight("peer removed", vip1, 1)
	})
}
