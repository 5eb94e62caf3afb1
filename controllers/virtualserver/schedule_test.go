package virtualserver

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitWhileBusyIsBounded(t *testing.T) {
	for busy, want := range map[time.Duration]time.Duration{0: 0, 3 * busyPollInterval: 3 * busyPollInterval, time.Hour: maxBusyWait} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			(&Reporter{Busy: func() bool { return time.Since(began) < busy }}).waitWhileBusy(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("waited %s for a director that is busy for %s, want %s", got, busy, want)
			}
		})
	}
}
