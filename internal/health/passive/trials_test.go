package passive

import (
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// withPods is withFarm for healthy pods.
func withPods(t *testing.T, pods int, test func(*farm)) {
	t.Helper()
	withFarm(t, make([]behavior, pods), func(f *farm) {
		f.locked(func() {
			for i := range f.service {
				f.service[i].Pod = true
			}
		})
		test(f)
	})
}

func (f *farm) isEjected(server int) bool {
	var found bool
	f.locked(func() { _, found = f.Ejected(f.vipKey())[f.service[server].Key] })
	return found
}

// waitWhile returns for how long the first server stays ejected, or in service, up to an hour.
func (f *farm) waitWhile(ejected bool) time.Duration {
	start := time.Now()
	for f.isEjected(0) == ejected && time.Since(start) < time.Hour {
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(start)
}

// nextEjection returns the length of the first server's next ejection, without the delay of a poll.
func (f *farm) nextEjection() time.Duration {
	f.waitWhile(false)
	return f.waitWhile(true).Round(10 * time.Second)
}

// admitRarely replaces the constant traffic with one successful client in each interval. These go to the
// servers that are in service, in turn.
func (f *farm) admitRarely(interval, length time.Duration) {
	f.locked(func() { f.admitted = make([]time.Time, len(f.service)) })
	next := 0
	for range length / interval {
		time.Sleep(interval)
		for next++; f.isEjected(next % len(f.admitted)); next++ {
		}
		f.locked(func() { f.admitted[next%len(f.admitted)] = time.Now() })
	}
}

func TestPodReturnsAfterANewPolicy(t *testing.T) {
	withPods(t, 3, func(f *farm) {
		f.set(silent, 0)
		f.after(time.Second, 0)
		f.set(behavior{probe: errTimedOut}, 0)
		f.after(firstTimeout + time.Second)

		f.t.Log("another client is refused")
		time.Sleep(2 * time.Second)
		f.set(silent, 0)
		f.after(5 * time.Second)

		f.t.Log("the policy is deleted, and later the pod dies")
		f.set(behavior{}, 0)
		time.Sleep(reverifyInterval + 2*time.Second)
		f.set(dead, 0)
		f.after(time.Second, 0)
	})
}

func TestPodReturnsAlthoughClientsKeepBeingRefused(t *testing.T) {
	for name, policy := range map[string]behavior{"drop": silent, "reject": {failsClients: true, probe: syscall.EHOSTUNREACH}} {
		for _, interval := range []time.Duration{100 * time.Millisecond, 7 * time.Second} {
			t.Run(name+" with an admitted client every "+interval.String(), func(t *testing.T) {
				withPods(t, 3, func(f *farm) {
					f.set(policy, 0)
					f.after(time.Second, 0)
					f.admitRarely(interval, 10*time.Minute)
					ejections := f.total.Load()
					f.admitRarely(interval, 20*time.Minute)
					f.after(0)
					if later := f.total.Load() - ejections; later > 0 {
						f.t.Errorf("the pod was ejected %d more times after 10 minutes", later)
					}
				})
			})
		}
	}
}

func TestHandshakeDuringTheProbeEndsTheEjection(t *testing.T) {
	withPods(t, 2, func(f *farm) {
		f.set(silent, 0)
		f.nextEjection()
		f.waitWhile(false)
		f.locked(func() { f.admitted = []time.Time{time.Now().Add(-synTimeout), time.Now()} })
		f.after(3 * time.Second)
	})
}

func TestDeadPodReturnsBrieflyAndEverMoreRarely(t *testing.T) {
	for _, failure := range []behavior{dead, silent} {
		withPods(t, 2, func(f *farm) {
			f.set(failure, 0)
			want := []time.Duration{30 * time.Second, time.Minute, 2 * time.Minute, 4 * time.Minute, 8 * time.Minute, maxTimeout, maxTimeout}
			var got []time.Duration
			for range want {
				if inService := f.waitWhile(false); inService > 2*time.Second {
					f.t.Errorf("the dead pod was in service for %s", inService)
				}
				got = append(got, f.nextEjection())
			}
			if diff := cmp.Diff(want, got); diff != "" {
				f.t.Errorf("lengths of the ejections (-want +got):\n%s", diff)
			}
			f.waitWhile(false)
			f.set(behavior{}, 0)
			f.after(1100 * time.Millisecond)
		})
	}
}

func TestPodThatRecoversOnlyBrieflyIsEjectedAgain(t *testing.T) {
	withPods(t, 2, func(f *farm) {
		f.set(dead, 0)
		f.nextEjection()
		f.waitWhile(false)
		f.locked(func() { f.servers[0].probe = nil })
		f.after(1100 * time.Millisecond)
		f.set(dead, 0) // It completes one last handshake.
		f.after(3*time.Second, 0)
	})
}

func TestTimeoutStartsOver(t *testing.T) {
	for name, tc := range map[string]struct {
		meanwhile func(*farm)
		want      time.Duration
	}{
		"not after a short recovery": {func(*farm) { time.Sleep(time.Minute) }, 2 * firstTimeout},
		"after a healthy period":     {func(*farm) { time.Sleep(trialRetention + time.Minute) }, firstTimeout},
		"for a new pod with the same address": {func(f *farm) {
			f.locked(func() { f.service[0].Key.Port++ })
			time.Sleep(3 * time.Second)
			f.locked(func() { f.service[0].Key.Port-- })
		}, firstTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			withPods(t, 2, func(f *farm) {
				f.set(dead, 0)
				f.nextEjection()
				f.set(behavior{}, 0)
				tc.meanwhile(f)
				f.set(dead, 0)
				if got := f.nextEjection(); got != tc.want {
					f.t.Errorf("the next ejection lasted %s, want %s", got, tc.want)
				}
			})
		})
	}
}

// After a handover, the previous director sees no handshakes.
func TestEjectionOfAPodEndsWithoutTraffic(t *testing.T) {
	withPods(t, 2, func(f *farm) {
		f.set(silent, 0)
		f.after(time.Second, 0)
		f.locked(func() { f.admitted = make([]time.Time, 2) })
		f.set(behavior{probe: errTimedOut}, 0)
		f.after(firstTimeout + time.Second)
		f.after(time.Hour)
	})
}

// The scheduler wlc prefers a returned pod, which has no connections, and mh returns a reverse proxy to its previous pod.
// No other pod then completes a handshake.
func TestDeadPodThatAttractsAllClientsIsEjectedAgain(t *testing.T) {
	for interval, limit := range map[time.Duration]time.Duration{100 * time.Millisecond: 3 * time.Second, 7 * time.Second: 12 * time.Second} {
		for _, failure := range []behavior{dead, silent} {
			withPods(t, 2, func(f *farm) {
				f.set(failure, 0)
				f.after(time.Second, 0)
				f.locked(func() { f.admitted = []time.Time{{}, time.Now()} })
				var outage, longest time.Duration
				for elapsed := time.Duration(0); elapsed < 20*time.Minute; elapsed += busyInterval {
					time.Sleep(busyInterval)
					if !f.isEjected(0) {
						outage += busyInterval
						longest = max(longest, outage)
						continue
					}
					outage = 0
					if elapsed%interval == 0 {
						f.locked(func() { f.admitted[1] = time.Now() })
					}
				}
				if longest > limit {
					f.t.Errorf("with a client every %s, the dead pod got all of them for %s, want at most %s", interval, longest, limit)
				}
			})
		}
	}
}

// With persistence or mh, the only client of a port returns to its previous pod, so no other pod completes a handshake.
func TestDeadPodThatReturnedToAnIdlePortIsEjectedAgain(t *testing.T) {
	for _, pause := range []time.Duration{2 * time.Minute, 2 * time.Hour} {
		withPods(t, 2, func(f *farm) {
			f.set(dead, 0)
			f.after(time.Second, 0)
			f.locked(func() { f.admitted = make([]time.Time, 2) })
			f.set(behavior{probe: dead.probe}, 0)
			f.after(pause)
			f.set(dead, 0)
			f.after(3*time.Second, 0)
		})
	}
}
