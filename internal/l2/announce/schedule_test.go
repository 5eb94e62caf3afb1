package announce

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

const refresh = time.Minute

// dueTimes takes each announcement before end when it is due, and returns the times by VIP.
func dueTimes(t *schedule, end time.Time) map[netip.Addr][]time.Duration {
	out := map[netip.Addr][]time.Duration{}
	for due, ok := t.next(); ok && due.Before(end); due, ok = t.next() {
		vip, _ := t.take(due)
		out[vip] = append(out[vip], due.Sub(epoch))
	}
	return out
}

func TestVIPIsAnnouncedInABurstAndThenRefreshed(t *testing.T) {
	table := newSchedule(refresh)
	table.start(vip4, epoch)

	const ms, s = time.Millisecond, time.Second
	want := []time.Duration{
		0, 50 * ms, 150 * ms, 400 * ms, 1 * s, 2 * s, 5 * s, 21 * s, 37500 * ms, 54500 * ms, 114500 * ms, 174500 * ms,
	}
	if diff := cmp.Diff(want, dueTimes(table, epoch.Add(200*s))[vip4]); diff != "" {
		t.Errorf("announcements of a single VIP (-want +got):\n%s", diff)
	}

	table = newSchedule(refresh)
	table.start(vip4, epoch)
	table.start(vip6, epoch.Add(30*ms))
	earlier := slices.Concat(want[:7], []time.Duration{13 * s, 29250 * ms, 46 * s, 84500 * ms, 144500 * ms})
	var later []time.Duration
	for _, at := range want {
		later = append(later, at+30*ms)
	}
	got := dueTimes(table, epoch.Add(200*s))
	if diff := cmp.Diff(map[netip.Addr][]time.Duration{vip4: earlier, vip6: later}, got, compareAddrs); diff != "" {
		t.Errorf("announcements of two VIPs (-want +got):\n%s", diff)
	}
}

func TestStartRestartsSchedule(t *testing.T) {
	table := newSchedule(refresh)
	table.start(vip4, epoch)
	dueTimes(table, epoch.Add(time.Hour))
	now := epoch.Add(time.Hour)
	table.start(vip4, now)
	got := dueTimes(table, now.Add(100*time.Millisecond))[vip4]
	want := []time.Duration{time.Hour, time.Hour + 50*time.Millisecond}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("announcements (-want +got):\n%s", diff)
	}
}

func TestStoppedVIPIsNotAnnounced(t *testing.T) {
	table := newSchedule(refresh)
	table.start(vip4, epoch)
	table.start(vip4b, epoch)
	table.stop(vip4)
	table.stop(vip6)
	if got := dueTimes(table, epoch.Add(time.Hour)); len(got) != 1 || len(got[vip4b]) == 0 {
		t.Errorf("announced %v, want only %s", got, vip4b)
	}
}

func TestOverdueAnnouncementsCollapse(t *testing.T) {
	table := newSchedule(refresh)
	table.start(vip4, epoch)
	table.take(epoch)
	late := epoch.Add(1200 * time.Millisecond)
	if _, ok := table.take(late); !ok {
		t.Fatal("nothing is due after a pause")
	}
	if vip, ok := table.take(late); ok {
		t.Errorf("%s is due twice after a pause", vip)
	}
	if due, _ := table.next(); due != epoch.Add(2*time.Second) {
		t.Errorf("next at %s, want 2s", due.Sub(epoch))
	}
}

// With thousands of VIPs, the first repetitions are due before the first round has finished.
func TestFirstAnnouncementsPrecedeRepetitions(t *testing.T) {
	table := newSchedule(refresh)
	const count = 1000
	first := netip.MustParseAddr("198.51.100.0")
	for range count {
		table.start(first, epoch)
		first = first.Next()
	}
	seen := map[netip.Addr]bool{}
	now := epoch
	for range count {
		vip, ok := table.take(now)
		if !ok || seen[vip] {
			t.Fatalf("%s, %v: a repetition after %d first announcements", vip, ok, len(seen))
		}
		seen[vip] = true
		now = now.Add(time.Millisecond)
	}
	// All scheduled VIPs are overdue by now.
	table.start(vip6, now)
	if vip, _ := table.take(now); vip != vip6 {
		t.Errorf("%s precedes a VIP that was never announced", vip)
	}
}

func TestScheduleNeverLosesAVIP(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table, now := newSchedule(refresh), epoch
		last := map[netip.Addr]time.Time{} // The last announcement or start.
		addr := rapid.SampledFrom([]netip.Addr{vip4, vip4b, vip6, vip6b})
		t.Repeat(map[string]func(*rapid.T){
			"start": func(t *rapid.T) {
				vip := addr.Draw(t, "vip")
				table.start(vip, now)
				last[vip] = now
			},
			"stop": func(t *rapid.T) {
				vip := addr.Draw(t, "vip")
				table.stop(vip)
				delete(last, vip)
			},
			"wait": func(t *rapid.T) {
				now = now.Add(time.Duration(rapid.IntRange(0, 90_000).Draw(t, "ms")) * time.Millisecond)
				taken := map[netip.Addr]bool{}
				for vip, ok := table.take(now); ok; vip, ok = table.take(now) {
					if _, started := last[vip]; !started || taken[vip] {
						t.Fatalf("%s: started %v, taken before %v", vip, started, taken[vip])
					}
					taken[vip], last[vip] = true, now
				}
			},
			"": func(t *rapid.T) {
				if len(table.entries) != len(last) || len(table.queue) != len(last) {
					t.Fatalf("%d entries, %d queued, want %d", len(table.entries), len(table.queue), len(last))
				}
				for vip, at := range last {
					if due := table.entries[vip].due; due.Sub(at) > refresh {
						t.Fatalf("%s waits until %s, last announced %s", vip, due, at)
					}
				}
			},
		})
	})
}

func TestPacerAllowsBurstThenSpaces(t *testing.T) {
	p := pacer{spacing: time.Millisecond}
	now := epoch
	send := func(count int) {
		for range count {
			now = now.Add(p.delay(now))
			p.take(now)
		}
	}
	send(pacerBurst)
	if now != epoch {
		t.Errorf("the first %d took %s", pacerBurst, now.Sub(epoch))
	}
	send(1000)
	if got := now.Sub(epoch); got != time.Second {
		t.Errorf("1000 more took %s, want 1s", got)
	}
	now = now.Add(time.Hour)
	rested := now
	send(pacerBurst + 1)
	if got := now.Sub(rested); got != time.Millisecond {
		t.Errorf("after an hour %d took %s, want 1ms", pacerBurst+1, got)
	}
}

func TestLRUMapKeepsNewest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const limit = 4
		r := newLRUMap[int, string](limit)
		var model []int // Oldest first.
		values := map[int]string{}
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				k, v := rapid.IntRange(0, 7).Draw(t, "key"), rapid.String().Draw(t, "value")
				r.set(k, v)
				model = append(slices.DeleteFunc(model, func(m int) bool { return m == k }), k)
				model = model[max(0, len(model)-limit):]
				values[k] = v
			},
			"remove": func(t *rapid.T) {
				below := rapid.IntRange(0, 7).Draw(t, "below")
				match := func(k int) bool { return k < below }
				r.removeFunc(match)
				model = slices.DeleteFunc(model, match)
			},
			"": func(t *rapid.T) {
				var keys []int
				r.all(func(k int, v string) bool {
					if got, ok := r.get(k); !ok || got != v || v != values[k] {
						t.Fatalf("%d is %q, %v and %q, want %q", k, got, ok, v, values[k])
					}
					keys = append(keys, k)
					return true
				})
				if !slices.Equal(keys, model) {
					t.Fatalf("keys %v, want %v", keys, model)
				}
			},
		})
	})
}
