package handoff

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

func TestTransferIsIncompleteWhileTheSyncLinkIsDown(t *testing.T) {
	withActive(t, func(t *testing.T, p *syncingPool, _ *syncingNode) {
		n := p.boot("lb-2")
		time.Sleep(2 * time.Minute)
		p.network.Lose(func(*wire.Kernel, syncwire.Message) bool { return true })
		synctest.Wait()
		n.linkChanged(netdev.Link{Name: "eth1", Up: true})
		time.Sleep(10 * time.Minute)
		if n.Status().Transfer.Complete {
			t.Error("the director claims to have all connections")
		}
	})
}

func TestCarrierReturnsBetweenProcesses(t *testing.T) {
	withActive(t, func(t *testing.T, p *syncingPool, active *syncingNode) {
		n := p.boot("lb-2")
		time.Sleep(2 * time.Minute)
		p.network.Lose(func(*wire.Kernel, syncwire.Message) bool { return true })
		synctest.Wait()
		n.linkChanged(netdev.Link{Name: "eth1", Up: true})
		active.Apply(wire.Established(2000, syncedVIP+":80", syncedServer))
		time.Sleep(10 * time.Second)
		n.stop()
		p.network.Lose(nil)
		p.start(n)
		n.linkChanged(netdev.Link{Name: "eth1", Up: true, Running: true})
		time.Sleep(2 * time.Minute)
		if len(n.Entries()) != 1001 {
			t.Errorf("%d entries, %+v", len(n.Entries()), n.Status().Transfer)
		}
	})
}

func TestFlapOfThePrimaryLinkCostsOneTransfer(t *testing.T) {
	withActive(t, func(t *testing.T, p *syncingPool, active *syncingNode) {
		n := p.boot("lb-2")
		time.Sleep(2 * time.Minute)
		hears := func(s liveness.Status) {
			n.peer.Store(&peers.Set{Known: true, Gossip: gossip.View{Now: time.Now(), Members: []gossip.Member{{Node: "lb-1", Liveness: s, Started: 1}}}})
		}
		carrier := func(running bool) {
			n.env.Update(func(v *state.View) {
				v.Links = []state.Link{{Observed: true, Link: netdev.Link{Name: "eth0", Index: 2, Up: true, Running: running}}}
				v.Candidacy.Candidate = running
			})
			n.Recheck()
			synctest.Wait()
		}
		before := active.Readings()
		carrier(false)
		hears(liveness.SilentSince(time.Now()))
		time.Sleep(5 * time.Second)
		carrier(true)
		back := time.Now()
		time.Sleep(200 * time.Millisecond)
		hears(liveness.Status{State: liveness.Alive})
		var last time.Duration
		for range 1200 {
			time.Sleep(100 * time.Millisecond)
			if !n.Status().Transfer.Complete {
				last = time.Since(back)
			}
		}
		if last > 10*time.Second {
			t.Errorf("incomplete until %s after the return of the carrier, with %d readings", last, active.Readings()-before)
		}
	})
}
