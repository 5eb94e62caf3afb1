package handoff

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// handOver makes lb-2 active, while lb-1 is in the given state.
func handOver(from, to *syncingNode, previous peers.Peer) {
	previous.Node = "lb-1"
	to.peer.Store(&peers.Set{Known: true, List: []peers.Peer{previous}})
	role := state.Role{Holder: "lb-2", Epoch: 2, Since: time.Now(), Previous: "lb-2"}
	from.env.SetGroup(0, state.Group{Role: role})
	role.Leader, role.Previous = true, "lb-1"
	to.env.SetGroup(0, state.Group{Role: role})
}

func TestWhenTheRelayBecomesUnneeded(t *testing.T) {
	const never = 2 * time.Minute
	for name, tc := range map[string]struct {
		standbyFor       time.Duration
		blocked, dropped bool
		change           func(previous *peers.Peer)
		// records is how long the previous director keeps accepting connections.
		records, want time.Duration
	}{
		"a synced standby":                    {standbyFor: time.Minute, want: SyncDelay},
		"a cold standby":                      {want: never},
		"multicast that has stopped":          {standbyFor: time.Minute, blocked: true, want: never},
		"a message that the daemon has lost":  {standbyFor: time.Minute, dropped: true, want: never},
		"a predecessor with more ports":       {standbyFor: time.Minute, change: func(p *peers.Peer) { p.Sync.Ports = 2 }, want: never},
		"messages only from a third director": {standbyFor: time.Minute, change: func(p *peers.Peer) { p.SyncAddress = p.SyncAddress.Prev() }, want: never},
		"a router that moves late":            {standbyFor: time.Minute, records: 20 * time.Second, want: 19*time.Second + SyncDelay},
		"clients on the other director":       {standbyFor: time.Minute, records: never, want: maxRelayTime},
	} {
		withActive(t, func(t *testing.T, p *syncingPool, active *syncingNode) {
			n := p.boot("lb-2")
			time.Sleep(tc.standbyFor)
			p.network.Lose(func(*wire.Kernel, syncwire.Message) bool { return tc.blocked })
			previous := peers.Peer{Live: true, SyncAddress: netip.MustParseAddr("192.0.2.101")}
			if tc.change != nil {
				tc.change(&previous)
			}
			if tc.dropped {
				n.Drop()
			}
			handOver(active, n, previous)
			var age time.Duration
			for ; age < never && !n.Arrivals().relayIsUnneeded(0, n.env.View().Groups[0].Role, previous, time.Now()); age += time.Second {
				if age < tc.records {
					_ = active.SendToPeers(syncwire.Message{Records: []syncwire.Record{wire.Established(1, syncedVIP+":80", syncedServer)}})
				}
				time.Sleep(time.Second)
			}
			if age != tc.want {
				t.Errorf("with %s, the relay is needed for %s, want %s", name, age, tc.want)
			}
		})
	}
}

func TestEndedRelayReturnsOnlyWithAnotherRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{}
		r := newStandby(k, fakeWorker{})
		var arrivals Arrivals
		r.arrivals = func() Arrivals { return arrivals }
		want := func(when string, relaying bool) {
			t.Helper()
			if desired, _ := r.desiredRelay(); len(desired.To) > 0 != relaying {
				t.Errorf("%s: relay = %+v", when, desired)
			}
		}
		r.setRole(state.Role{Leader: true, Previous: "lb-2", Since: time.Now()})
		arrivals = Arrivals{Complete: 1, MessageAt: map[netip.Addr]time.Time{{}: time.Now()}}
		want("after a handover", true)
		time.Sleep(SyncDelay)
		want("after the last records", false)
		arrivals.RecordsAt = time.Now()
		want("after a record of the standby's own client", false)
		r.setRole(state.Role{Holder: "lb-2", Previous: "lb-2", Since: time.Now()})
		time.Sleep(time.Hour)
		want("on a standby", true)
	})
}

func TestTakeoverBeforeTheTransfer(t *testing.T) {
	for name, tc := range map[string]struct {
		previous peers.Peer
		down     bool
		late     bool
	}{
		"the previous director runs": {previous: peers.Peer{Live: true}, late: true},
		"its pod is being replaced":  {late: true},
		"its node is down":           {previous: peers.Peer{Live: true}, down: true},
		"it has rebooted":            {previous: peers.Peer{Live: true, Sync: peers.SyncReport{Empty: true}}},
		"it is in another rack":      {previous: peers.Peer{Live: true, OtherRack: true}},
	} {
		withActive(t, func(t *testing.T, p *syncingPool, active *syncingNode) {
			n := p.boot("lb-2")
			n.previousIsDown.Store(tc.down)
			handOver(active, n, tc.previous)
			if cold := p.coldFor(n); cold != preemptionDelay {
				t.Errorf("%s: cold for %s", name, cold)
			}
			time.Sleep(kernelTCPTimeout - preemptionDelay)
			if late, recorded := n.Status().Transfer.Late, n.Transferred() == 1; late != tc.late || recorded == tc.late {
				t.Errorf("%s: Late is %t, and the record for the next process %t", name, late, recorded)
			}
			if time.Sleep(refreshTime + time.Second); n.Status().Transfer.Late {
				t.Errorf("%s: still late after the TCP timeout", name)
			}
			if n.Readings() > 1 {
				t.Errorf("%s: the first holder, which has every connection, has requested the table", name)
			}
		})
	}
}
