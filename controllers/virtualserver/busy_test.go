package virtualserver

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStatusWaitsForABusyDirectorButNotForEver(t *testing.T) {
	for busy, want := range map[time.Duration]time.Duration{0: 0, 3 * busyLook: 3 * busyLook, time.Hour: busyMost} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			(&Reporter{Busy: func() bool { return time.Since(began) < busy }}).giveWay(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("it waits %s for a director that is busy for %s, want %s", got, busy, want)
			}
		})
	}
}
