package virtualserver

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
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

func TestRoutineChangesWaitTogetherButNotBehindAFailure(t *testing.T) {
	now := time.Now()
	r, state := &Reporter{Now: func() time.Time { return now }}, &writeState{yielded: true}
	vs := &v1alpha1.VirtualServer{}
	vs.Status.RealServers = []v1alpha1.RealServerStatus{{Address: "10.0.0.1", Pod: "old", State: v1alpha1.ObservedUp}}
	desired := *vs.Status.DeepCopy()
	wantDelay := func(want time.Duration) {
		t.Helper()
		if got := r.schedule(vs, desired, false, state).RequeueAfter; got != want {
			t.Errorf("the write waits for %s, want %s", got, want)
		}
	}
	for i, address := range []string{"10.0.0.2", "10.0.0.3"} {
		desired.RealServers = append(desired.RealServers, v1alpha1.RealServerStatus{Address: address, Pod: "new", State: v1alpha1.ObservedUp})
		wantDelay(relaxedInterval - time.Duration(i)*time.Second)
		now = now.Add(time.Second)
	}
	desired.RealServers[0].State = v1alpha1.ObservedDown
	wantDelay(0)
}
