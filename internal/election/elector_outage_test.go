package election

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// Only one of two directors learns the longer duration before the API server becomes unavailable.
// The Lease still expires after the shorter one, so requests must time out by that one.
func TestOutageMovesNothingWhileLeaseDurationGrows(t *testing.T) {
	for _, learner := range []string{"standby", "holder"} {
		for _, longer := range []time.Duration{2 * duration, 20 * duration} {
			for _, outage := range []time.Duration{1200 * time.Millisecond, 2450 * time.Millisecond, 5 * time.Second} {
				t.Run(fmt.Sprintf("the %s learns %s, outage of %s", learner, longer, outage), func(t *testing.T) {
					for phase := time.Duration(0); phase < duration/3; phase += 100 * time.Millisecond {
						synctest.Test(t, func(t *testing.T) {
							s := newServer()
							holder, standby := candidates(t, s)
							time.Sleep(phase)
							holder.client.set(true, false)
							standby.client.set(true, false)
							map[string]*director{"standby": standby, "holder": holder}[learner].Configure(Settings{LeaseDuration: longer})
							time.Sleep(outage)
							holder.client.set(false, false)
							standby.client.set(false, false)
							time.Sleep(4 * duration)
							if s.holder() != "a/a1/1" || len(holder.changes()) != 1 {
								t.Errorf("at phase %s the Lease went to %s; the holder's roles: %+v", phase, s.holder(), holder.changes())
							}
						})
					}
				})
			}
		}
	}
}

func TestLongerLeaseDurationHelpsAgainstSlowAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		holder, standby := candidates(t, s)
		for _, d := range []*director{holder, standby} {
			d.client.mu.Lock()
			d.client.delay = duration / 2
			d.client.mu.Unlock()
		}
		time.Sleep(3 * duration)
		if holder.decision().Confirmed {
			t.Fatal("the holder renews although every request times out")
		}
		holder.Configure(Settings{LeaseDuration: 10 * duration})
		time.Sleep(3 * duration)
		if got := holder.decision(); !got.Confirmed {
			t.Errorf("the holder has not renewed with the longer duration: %+v", got)
		}
	})
}
