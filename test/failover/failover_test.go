//go:build rig

package failover

import (
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var rounds = flag.Int("rounds", 3, "how often each event is measured")

const (
	// rate is the number of new connections per second.
	rate = 50
	// window is how long the load continues after an event. Its last second must be free of failures.
	window = 2500 * time.Millisecond
	// inFlight covers the connections that began before an event, and had no answer yet.
	inFlight = 100 * time.Millisecond
)

// event is a fault. Its prepare function does everything that need not happen under load.
type event struct {
	name    string
	prepare func(t *testing.T, s *site, active int) (inject, undo func())
}

var (
	control = event{"no event (control)", func(*testing.T, *site, int) (func(), func()) { return func() {}, func() {} }}

	activeDies = event{"the active node dies", func(t *testing.T, s *site, active int) (func(), func()) {
		return death(t, s.Directors[active])
	}}
	standbyDies = event{"a standby's node dies", func(t *testing.T, s *site, active int) (func(), func()) {
		return death(t, s.Directors[(active+1+rand.N(nodes-1))%nodes])
	}}
	serverKilled = event{"an API server is killed", func(t *testing.T, s *site, _ int) (func(), func()) {
		server := s.apiServers[rand.N(nodes)]
		return server.kill, func() { server.start(t) }
	}}
)

// death disconnects a node and freezes its processes, which other hosts cannot tell from a power cut.
// Removing the node would take time from the CPU that all hosts share.
func death(t *testing.T, node *rigtest.Node) (inject, undo func()) {
	pids, err := network.Processes(node.Name)
	rigtest.Must(t, err)
	inject = func() {
		rigtest.Must(t, network.Cut(t.Context(), node.Name, network.All))
		rigtest.Must(t, network.Signal(pids, syscall.SIGSTOP))
	}
	return inject, func() {
		rigtest.Must(t, network.Heal(node.Name))
		rigtest.Must(t, network.Signal(pids, syscall.SIGCONT))
	}
}

func TestFailoverTimes(t *testing.T) {
	var results table
	for _, w := range workloads {
		for _, system := range systems() {
			t.Run(w.id+"/"+system.id, func(t *testing.T) {
				s := w.build(t, system.heartbeat)
				settle := system.start(t, s)
				events := w.events
				if system.heartbeat != 0 { // This variant differs from the defaults in how soon the VIP moves.
					events = []event{activeDies}
				}
				// The control comes last, so it also shows that the faults have left nothing behind.
				for _, e := range append(slices.Repeat(events, *rounds), control) {
					settle()
					inject, undo := e.prepare(t, s, s.awaitActive(t))
					sum := s.observe(t, inject)
					undo()
					t.Logf("%s: %d of %d connections failed, within %s", e.name, sum.Failed, sum.Requests, sum.Failing.Round(time.Millisecond))
					results.add(w.name+": "+e.name, system.name, sum.Failing)
				}
			})
		}
	}
	rigtest.Must(t, os.WriteFile(tableFile, []byte(results.String()), 0o644))
}

// observe injects a fault under load, at a random phase of all timers. Unlike rigtest.Traffic, it fails every
// connection that takes longer than load.Timeout, because a proxy's retries are invisible to the client.
func (s *site) observe(t *testing.T, inject func()) load.Summary {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	recorder, wait := load.Start(ctx, load.Options{Address: s.endpoint(), Rate: rate, Dial: s.dial})
	time.Sleep(2*inFlight + rand.N(time.Second))
	began := time.Now()
	inject()
	time.Sleep(window)
	ended := time.Now()
	stop()
	wait()
	if last := load.Summarize(recorder.Results(ended.Add(-time.Second), ended)); last.Failed > 0 || last.Requests < rate*9/10 {
		t.Errorf("in the last second, %d of %d connections failed, want none of %d: %v", last.Failed, last.Requests, rate, last.Errors)
	}
	return load.Summarize(recorder.Results(began.Add(-inFlight), ended))
}
