//go:build rig

package native

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// condition accompanies a power cut.
type condition struct {
	name   string
	layout layout
	// begin returns just before the power cut. Its result may be nil.
	begin func(*segment) (end func())
}

func conditions(t *testing.T) []condition {
	none := func(*segment) func() { return nil }
	shortlyAfter := func(fault func(*segment)) func(*segment) func() {
		return func(s *segment) func() {
			fault(s)
			sleepBetween(300*ms, 1300*ms)
			return nil
		}
	}
	return []condition{
		{"None (control)", layout{}, none},
		{"No gateway; a node is the only reference host", layout{noGateway: true, worker: true}, none},
		{"The standby has paused for 0.6 s", layout{}, shortlyAfter(func(s *segment) { pause(t, s.standbys()[0], 600*ms) })},
		{"The standby keeps pausing for 160 ms", layout{}, func(s *segment) func() {
			defer sleepBetween(500*ms, 1000*ms)
			return keepPausing(t, s.standbys()[0], 160*ms)
		}},
		{"The gateway and the real server fail too, but not a node", layout{worker: true}, func(s *segment) func() {
			time.Sleep(2 * time.Second) // A new director knows the gateway before the nodes.
			rigtest.Must(t, network.Sysctl(s.name, "net.ipv4.conf.all.arp_ignore=8"))
			return func() { rigtest.Must(t, network.Sysctl(s.name, "net.ipv4.conf.all.arp_ignore=0")) }
		}},
		{"A heartbeat was missing", layout{}, shortlyAfter(func(s *segment) { pause(t, s.active, 90*ms) })},
		{"The active director has paused for 250 ms", layout{}, shortlyAfter(func(s *segment) { pause(t, s.active, 250*ms) })},
		{"API requests take 0.8 s", layout{}, func(s *segment) func() {
			s.api.delay.Store(int64(800 * ms))
			sleepBetween(time.Second, 2*time.Second)
			return s.api.heal
		}},
		{"The API server refuses connections", layout{}, func(s *segment) func() {
			s.api.refuse()
			return s.api.heal
		}},
		{"One of two standbys fails too", layout{directors: 3}, func(s *segment) func() {
			time.Sleep(2 * time.Second) // The new standbys find each other.
			s.freeze(t, s.standbys()[rand.N(2)])
			return nil
		}},
		{"No reference host exists", layout{noGateway: true}, none},
	}
}

func TestBenchTakeoverConditions(t *testing.T) {
	rigtest.Long(t)
	all := conditions(t)
	var layouts []layout
	for _, c := range all {
		layouts = append(layouts, c.layout)
	}
	times, changes := make([][]time.Duration, len(all)), make([]int, len(all))
	segments := newSegments(t, layouts...)
	for range *cuts / 10 {
		together(t, segments, func(s *segment) {
			sleepBetween(0, time.Second)
			end := all[s.number].begin(s)
			times[s.number] = append(times[s.number], s.powerCut(t))
			time.Sleep(2500 * ms)
			if end != nil {
				end()
			}
			// The successor's process has never been active before.
			changes[s.number] = max(changes[s.number], roleChanges(t, s.active))
		})
		// Starting directors would take the CPUs from the other segments' takeovers.
		together(t, segments, func(s *segment) { s.reboot(t) })
	}
	results := newTable("Condition, with the defaults")
	for i, c := range all {
		results.setDistribution(c.name, times[i])
		results.set(c.name, "Most changes of role", "%d", changes[i])
	}
	results.publish(t, "takeover-conditions", "bench-takeover")
}
