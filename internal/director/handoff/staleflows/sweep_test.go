package staleflows

import (
	"errors"
	"testing"
	"time"

	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
)

func TestTruncatedSweepWarnsOnlyIfItHadEntriesToDelete(t *testing.T) {
	pair(t, func(t *testing.T, active, standby *director) {
		_ = active.stop()
		active.ReadTime = time.Second
		for i := range 1000 {
			active.Apply(wire.Established(i, web, a))
		}
		active.start()
		time.Sleep(5 * time.Minute)
		atStart := active.warnings.Load()
		active.has(a)
		standby.syncs(wire.Closing(toB(2000)))
		time.Sleep(time.Minute)
		if err := active.stop(); atStart != 0 || active.warnings.Load() != 1 || err != nil {
			t.Errorf("%d warnings at the start and %d in the end, and Run() = %v", atStart, active.warnings.Load(), err)
		}
	})
}

func TestNewProcessLeavesItsOwnClientsAlone(t *testing.T) {
	pair(t, func(t *testing.T, _, standby *director) {
		_ = standby.stop()
		standby.Schedule(toB(1), wire.UDP(toB(2)))
		standby.FailSending(errors.New("it has sent a record"))
		standby.start()
		time.Sleep(time.Minute)
		if err := standby.stop(); err != nil || standby.Readings() != 2 {
			t.Errorf("Run() = %v after %d readings of the table, want one for each process", err, standby.Readings())
		}
	})
}

func TestSweepKeepsKubeProxysConnectionToARemovedServer(t *testing.T) {
	pair(t, func(_ *testing.T, active, standby *director) {
		active.sharesIPVS.Store(true)
		active.has(a)
		active.Schedule(wire.Established(1, marked, b))
		ours := wire.Closing(wire.Established(2, marked, b))
		ours.Mark = active.MarkOf(wire.MarkedService(vip))
		standby.syncs(ours)
		time.Sleep(time.Minute)
		active.want("after the sweep", "1 TCP "+b)
	})
}
