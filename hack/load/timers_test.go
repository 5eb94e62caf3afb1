package load

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestPunctualTimersShowNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := WatchTimers()
		time.Sleep(2 * time.Second)
		if stalled() {
			t.Error("an idle wait counts as a stall")
		}
	})
}

func TestAStoppedProcessShowsAStall(t *testing.T) {
	stalled := WatchTimers()
	pause := exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $0; sleep 0.5; kill -CONT $0", strconv.Itoa(os.Getpid()))
	if err := pause.Run(); err != nil {
		t.Fatal(err)
	}
	if !stalled() {
		t.Error("half a second without a CPU does not count as a stall")
	}
}
