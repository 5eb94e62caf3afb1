//go:build rig

package native

import (
	"fmt"
	"os"
	"testing"
)

// checkTimerSlack checks every thread of programs that have already done some work.
func checkTimerSlack(t *testing.T, processes []*process) {
	t.Helper()
	for _, p := range processes {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.pid()))
		if err != nil {
			t.Fatal(err)
		}
		for _, thread := range threads {
			slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
			if _, gone := os.Stat("/proc/" + thread.Name()); gone == nil && string(slack) != "1000000\n" {
				t.Errorf("a thread of the %s has a timer slack of %q ns (%v), want 1 ms", p.name, slack, err)
			}
		}
	}
}
