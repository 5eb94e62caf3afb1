package staleflows

import (
	"testing"
	"time"

	wire "github.com/lvs-operator/lvs-operator/internal/director/syncwire/syncwiretest"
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
