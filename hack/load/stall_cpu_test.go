package load

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestPunctualTimersLeaveTheDecisionToTheIdleTime(t *testing.T) {
	for idlePercent, want := range map[time.Duration]Stall{0: BusyCPUs, 5: BusyCPUs, 20: NoStall, 100: NoStall} {
		synctest.Test(t, func(t *testing.T) {
			boot := time.Now().Add(-time.Hour)
			stalled := watchCPUs(func() time.Duration { return time.Since(boot) * idlePercent / 100 })
			time.Sleep(2 * time.Second)
			if got := stalled(); got != want {
				t.Errorf("with a CPU that is %d%% idle, got the stall %d, want %d", idlePercent, got, want)
			}
		})
	}
}

func TestIdleTimeIsRead(t *testing.T) {
	if got := idleTime(); got <= 0 {
		t.Errorf("the CPUs have been idle for %s", got)
	}
}

func TestAStoppedProcessShowsAStall(t *testing.T) {
	began := time.Now()
	stalled := watchCPUs(func() time.Duration { return time.Since(began) })
	pause := exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $0; sleep 0.5; kill -CONT $0", strconv.Itoa(os.Getpid()))
	if err := pause.Run(); err != nil {
		t.Fatal(err)
	}
	if stalled() != LateTimers {
		t.Error("half a second without a CPU does not count as a stall")
	}
}
