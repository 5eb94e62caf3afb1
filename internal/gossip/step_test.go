package gossip

import (
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// follower runs a loop without sockets, whose peer has just sent a heartbeat. pause advances its clock.
func follower(t *testing.T) (status func() Member, pause func(time.Duration)) {
	t.Helper()
	var skipped atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(skipped.Load())) }
	g, err := New(Config{Node: "lb-1", Keys: keyList("a"), Log: slog.New(slog.DiscardHandler), Now: now, Wake: wakeup.NewSignal()})
	if err != nil {
		t.Fatal(err)
	}
	buf, err := encodeState(stateOf(1, 1))
	if err != nil {
		t.Fatal(err)
	}
	g.members.markJoined("lb-2", peerAddr)
	g.receive(buf, true)
	go (&liveness.Loop{Now: now, Gossip: g, Wake: g.cfg.Wake}).Run(t.Context())
	synctest.Wait()
	status = func() Member {
		synctest.Wait()
		return g.View().Members[0]
	}
	return status, func(d time.Duration) { skipped.Add(int64(d)) }
}

func TestSilenceIsDetectedOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, _ := follower(t)
		start := time.Now()
		want := map[time.Duration]liveness.State{74: liveness.Alive, 75: liveness.Overdue, 174: liveness.Overdue, 175: liveness.Silent}
		for _, ms := range slices.Sorted(maps.Keys(want)) {
			time.Sleep(time.Until(start.Add(ms * time.Millisecond)))
			if got := status().Suspected().State; got != want[ms] {
				t.Errorf("state %d after %d ms, want %d", got, ms, want[ms])
			}
		}
	})
}

func TestStallDoesNotMakeMembersSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, pause := follower(t)
		pause(time.Minute)
		time.Sleep(170 * time.Millisecond)
		if status().Liveness.Lost() {
			t.Error("the stall counted as the member's silence")
		}
		time.Sleep(60 * time.Millisecond)
		if !status().Liveness.Lost() {
			t.Error("the silence after the stall did not count")
		}
	})
}

// blockedGate is a probeGate that reports its calls, and waits until it is closed.
type blockedGate struct {
	*probeGate
	calls   chan struct{}
	release <-chan struct{}
}

func (b blockedGate) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {
	wakeup.Signal(b.calls).Notify()
	<-b.release
}

func TestProbeGate(t *testing.T) {
	port := newNetwork(t).port
	gate := blockedGate{calls: make(chan struct{}, 2), release: t.Context().Done()}
	create := func(i int, ping memberlist.PingDelegate) *memberlist.Memberlist {
		config := memberlistConfig(Config{Node: nodeOf(i), Bind: addrOf(i), Port: port, ProbeInterval: DefaultProbeInterval})
		config.LogOutput = io.Discard
		config.Ping = ping
		list, err := memberlist.Create(config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = list.Shutdown() })
		return list
	}
	gated := create(1, gate)
	others := []*memberlist.Memberlist{create(2, nil), create(3, nil)}
	for i, other := range others {
		if _, err := gated.Join([]string{other.LocalNode().Name + "/" + other.LocalNode().Address()}); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			<-gate.calls // The second join needs memberlist's locks while the gate blocks.
		}
	}
	time.Sleep(3 * DefaultProbeInterval)
	if len(gate.calls) > 0 {
		t.Error("memberlist probed again while its delegate blocked")
	}
}
