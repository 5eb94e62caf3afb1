//go:build rig

package native

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const ms = time.Millisecond

func sleepBetween(from, to time.Duration) { time.Sleep(from + rand.N(to-from)) }

// together runs a step on all segments at the same time.
func together(t *testing.T, segments []*segment, step func(*segment)) {
	t.Helper()
	var wg sync.WaitGroup
	for _, s := range segments {
		wg.Go(func() { step(s) })
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

func (b *table) setDistribution(row string, times []time.Duration) {
	slices.Sort(times)
	b.set(row, "Power cuts", "%d", len(times))
	for i, column := range []string{"Median", "99th percentile", "Maximum"} {
		rank := math.Ceil([]float64{0.5, 0.99, 1}[i] * float64(len(times)))
		b.set(row, column, "%.0f", 1000*times[int(rank)-1].Seconds())
	}
}

// cutInTurn cuts the power of one segment at a time, and reboots all of them between the rounds.
func cutInTurn(t *testing.T, segments []*segment, rounds int, rest time.Duration) map[layout][]time.Duration {
	t.Helper()
	times := map[layout][]time.Duration{}
	for range rounds {
		time.Sleep(rest)
		for _, i := range rand.Perm(len(segments)) {
			s := segments[i]
			sleepBetween(0, 50*ms)
			times[s.layout] = append(times[s.layout], s.powerCut(t))
		}
		// No real node reboots so fast that it finds its own Lease and resumes.
		together(t, segments, func(s *segment) { s.awaitLease(t) })
		together(t, segments, func(s *segment) { s.reboot(t) })
	}
	return times
}

// TestBenchTakeoverDefaults has fewer power cuts, because keepalived needs seconds for each.
func TestBenchTakeoverDefaults(t *testing.T) {
	rigtest.Long(t)
	settings := []layout{{}, {keepalived: true}}
	times := cutInTurn(t, newSegments(t, slices.Repeat(settings, 2)...), *cuts/10, time.Second)
	results := newTable("System")
	for _, l := range settings {
		results.setDistribution(l.String(), times[l])
	}
	results.publish(t, "takeover-defaults", "bench-takeover")
}

// TestBenchTakeoverSettings measures one heartbeat interval at a time. The directors of both would saturate two slow cores.
func TestBenchTakeoverSettings(t *testing.T) {
	rigtest.Long(t)
	results := newTable("System and heartbeat")
	t.Run("50ms", func(t *testing.T) {
		compareSettings(t, results, layout{heartbeat: 50 * ms}, layout{heartbeat: 50 * ms, keepalived: true})
	})
	t.Run("10ms", func(t *testing.T) {
		compareSettings(t, results, layout{heartbeat: 10 * ms}, layout{heartbeat: 10 * ms, keepalived: true},
			layout{heartbeat: 10 * ms, keepalived: true, realTime: true})
	})
	results.publish(t, "takeover-settings", "bench-takeover")
}

// compareSettings gives each setting one idle segment, and two that share the power cuts.
func compareSettings(t *testing.T, results *table, settings ...layout) {
	segments := newSegments(t, slices.Repeat(settings, 3)...)
	idle := segments[:len(settings)]
	for _, s := range idle {
		s.observe(t)
		s.moves = 0
	}
	// False takeovers are counted for a fixed time, however long the power cuts take.
	period := time.Duration(*cuts) * 3 * time.Second
	counted := make(chan struct{})
	timer := time.AfterFunc(period, func() {
		defer close(counted)
		for _, s := range idle {
			s.observe(t)
		}
	})
	defer timer.Stop()
	times := cutInTurn(t, segments[len(settings):], *cuts/2, 100*ms)
	<-counted
	for _, s := range idle {
		if s.realTime && !hasRealTimeProcess(t, s.active) {
			t.Logf("the table omits %q: keepalived cannot get real-time priority on this machine", s)
			continue
		}
		results.setDistribution(s.String(), times[s.layout])
		results.set(s.String(), fmt.Sprintf("False takeovers in %.0f min", period.Minutes()), "%d", s.moves)
	}
}

func hasRealTimeProcess(t *testing.T, node *rigtest.Node) bool {
	t.Helper()
	pids, err := network.Processes(node.Name)
	rigtest.Must(t, err)
	return slices.ContainsFunc(pids, func(pid int) bool {
		scheduling, err := unix.SchedGetAttr(pid, 0)
		return err == nil && scheduling.Policy == unix.SCHED_RR
	})
}

// TestBenchTakeoverVersions shows whether a change has slowed takeovers or caused false ones. The manual does not publish it.
func TestBenchTakeoverVersions(t *testing.T) {
	rigtest.Long(t)
	if *baseline == "" {
		t.Skip("needs BASELINE")
	}
	results := newTable("Heartbeat and version")
	t.Run("defaults", func(t *testing.T) { compareSettings(t, results, versionLayouts(0)...) })
	t.Run("10ms", func(t *testing.T) { compareSettings(t, results, versionLayouts(10*ms)...) })
	fmt.Printf("The baseline and the control run %s, and the other rows %s.\n\n%s", earlier.commit(t), current.commit(t), results)
}

// versionLayouts returns the current version, after the baseline and its control if there is one.
func versionLayouts(heartbeat time.Duration) []layout {
	if *baseline == "" {
		return []layout{{heartbeat: heartbeat}}
	}
	return []layout{{heartbeat: heartbeat, version: earlier}, {heartbeat: heartbeat, version: earlier, control: true}, {heartbeat: heartbeat}}
}

// growUnderScrapes adds VIPs, and returns the longest time for which the standby heard nothing from the active director.
func (s *segment) growUnderScrapes(t *testing.T, vips int) time.Duration {
	t.Helper()
	heard := newCapture(t, s.standbys()[0].Name, syscall.ETH_P_IP)
	ctx, cancel := context.WithCancel(t.Context())
	var scraper sync.WaitGroup
	defer scraper.Wait()
	defer cancel()
	scraper.Go(func() {
		for ctx.Err() == nil {
			_, _ = s.active.Director.Exposition(ctx) // AwaitMetric reports failing scrapes.
		}
	})
	s.vips = vips
	s.serve(t, s.addresses()[1:])
	for _, node := range s.nodes {
		node.Director.AwaitMetric(t, 3*time.Minute, "lvs_director_vips", float64(vips))
	}
	return heard.longestSilence(t)
}

func TestBenchTakeoverManyVIPs(t *testing.T) {
	rigtest.Long(t)
	segments := newSegments(t, layout{heartbeat: 50 * ms}, layout{vips: 2000, heartbeat: 50 * ms, keepalived: true})
	silence := segments[0].growUnderScrapes(t, 2000)
	times := cutInTurn(t, segments, *cuts/20, 2*time.Second)
	results := newTable("2,000 VIPs, until the last")
	for _, s := range segments {
		results.setDistribution(s.String(), times[s.layout])
	}
	results.set(segments[0].String(), "Longest gap in gossip while programming them", "%d", silence.Milliseconds())
	results.publish(t, "takeover-vips", "bench-takeover")
}

func pause(t *testing.T, node *rigtest.Node, d time.Duration) {
	t.Helper()
	pids := []int{node.Director.PID()}
	rigtest.Must(t, network.Signal(pids, syscall.SIGSTOP))
	time.Sleep(d)
	rigtest.Must(t, network.Signal(pids, syscall.SIGCONT))
}

// keepPausing lets a director run for 50 to 150 ms between its pauses.
func keepPausing(t *testing.T, node *rigtest.Node, d time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			pause(t, node, d)
			sleepBetween(50*ms, 150*ms)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// TestBenchTakeoverFalse counts changes of role under faults that must move nothing. The manual does not publish it.
func TestBenchTakeoverFalse(t *testing.T) {
	rigtest.Long(t)
	lose := func(percent int) func(*rigtest.Node) {
		return func(node *rigtest.Node) {
			const rule = "nft 'table netdev loss { chain in { type filter hook ingress device eth0 priority -500; numgen random mod 100 < %d drop; }; }'"
			rigtest.Sh(t, node.Name, fmt.Sprintf(rule, percent))
		}
	}
	faults := []struct {
		name  string
		apply func(*rigtest.Node)
	}{
		{"Both directors lose 5% of their frames", lose(5)},
		{"30%", lose(30)},
		{"50%", lose(50)},
		{"Both keep pausing for 0.3 s", func(node *rigtest.Node) { t.Cleanup(keepPausing(t, node, 300*ms)) }},
	}
	var layouts []layout
	for _, l := range versionLayouts(0) {
		layouts = append(layouts, slices.Repeat([]layout{l}, len(faults))...)
	}
	segments := newSegments(t, layouts...)
	before := map[*rigtest.Node]int{}
	for i, s := range segments {
		for _, node := range s.nodes {
			before[node] = roleChanges(t, node)
			faults[i%len(faults)].apply(node)
		}
	}
	length := time.Duration(*cuts) * 600 * ms
	time.Sleep(length)
	results := newTable(fmt.Sprintf("Changes of role in %.0f s", length.Seconds()))
	for i, s := range segments {
		changes := 0
		for _, node := range s.nodes {
			changes += roleChanges(t, node) - before[node]
		}
		column := s.version.column(t)
		if s.control {
			column += ", control"
		}
		results.set(faults[i%len(faults)].name, column, "%d", changes)
	}
	fmt.Print(results)
}
