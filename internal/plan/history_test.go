package plan

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/slowstart"
)

// fakeDirector runs Evaluate against an in-memory kernel.
type fakeDirector struct {
	state  netstate.State
	memory Memory
	// wasLost and full are the quorums and full weights of the previous reconcile.
	wasLost    map[netstate.ServiceKey]bool
	full       map[netstate.DestinationKey]netstate.Destination
	reconciles int
}

func newFakeDirector() *fakeDirector { return &fakeDirector{state: netstate.New()} }

// restarted returns a director with the same kernel state and no memory.
func (p *fakeDirector) restarted() *fakeDirector {
	return &fakeDirector{state: p.state.Clone(), wasLost: p.wasLost, full: p.full, reconciles: p.reconciles}
}

// world is the input that all directors share.
type world struct {
	desired     Desired
	statuses    map[netip.Addr]health.Status
	connections map[netstate.DestinationKey]netstate.Connections
	now         time.Time
}

func (w *world) statusOf(probe health.Probe) health.Status { return w.statuses[probe.Target.Addr] }

// isUp reports whether a destination is healthy and has a weight.
func (w *world) isUp(key netstate.DestinationKey) bool {
	status, _ := w.desired.CombinedHealth(key, w.statusOf)
	return status == health.Up && w.desired.State.Destinations[key].Weight > 0
}

// scheduling returns the services that have a destination with a weight.
func scheduling(s netstate.State) map[netstate.ServiceKey]bool {
	services := map[netstate.ServiceKey]bool{}
	for key, destination := range s.Destinations {
		if destination.Weight > 0 {
			services[key.Service] = true
		}
	}
	return services
}

// reconcile applies one evaluation, checks the invariants after each operation, and returns the
// operations.
func (p *fakeDirector) reconcile(t *rapid.T, w *world) ([]netstate.Op, time.Duration) {
	before := p.state.Clone()
	have := netstate.Observation{State: before, Connections: w.connections}
	want, memory, next := evaluate(w.desired, have, w.statusOf, p.memory, w.now)
	ops := netstate.Diff(before, want)
	scheduled, mustSchedule := scheduling(before), scheduling(want)
	for key := range w.desired.State.Destinations {
		if w.isUp(key) && !mustSchedule[key.Service] {
			t.Fatalf("%s is up, but %s has no destination with a weight", key, key.Service)
		}
	}
	for _, op := range ops {
		p.state.Apply(op)
		for service, scheduled := range scheduled {
			if scheduled && mustSchedule[service] && !scheduling(p.state)[service] {
				t.Fatalf("after %s of %v: %s has no destination with a weight", op, ops, service)
			}
		}
	}
	p.checkRising(t, w, before, memory)
	p.memory, p.wasLost, p.full = memory, memory.QuorumLost, w.desired.State.Destinations
	p.reconciles++
	return ops, next
}

// checkRising checks that a server that stays up never loses weight.
func (p *fakeDirector) checkRising(t *rapid.T, w *world, before netstate.State, later Memory) {
	for key, was := range before.Destinations {
		full := w.desired.State.Destinations[key]
		if p.full[key] != full || was.Weight > full.Weight || !w.isUp(key) || p.wasLost[key.Service] || later.QuorumLost[key.Service] {
			continue
		}
		if ok := p.state.Destinations[key]; ok.Weight < was.Weight {
			t.Fatalf("%s is up and goes from weight %d to %d of %d", key, was.Weight, ok.Weight, full.Weight)
		}
	}
}

// checkIdempotent checks that a second reconcile changes nothing.
func (p *fakeDirector) checkIdempotent(t *rapid.T, w *world) {
	lost := p.memory.QuorumLost
	if ops, _ := p.reconcile(t, w); len(ops) > 0 {
		t.Fatalf("a second reconcile performs %v", ops)
	}
	if !maps.Equal(lost, p.memory.QuorumLost) {
		t.Fatalf("lost quorums changed from %v to %v in a second reconcile", lost, p.memory.QuorumLost)
	}
}

// settle reconciles until no ramp or drain is pending.
func (p *fakeDirector) settle(t *rapid.T, w *world) {
	w2 := *w
	for range 4 * slowstart.MaxSteps {
		_, next := p.reconcile(t, &w2)
		p.checkIdempotent(t, &w2)
		switch {
		case next > 0:
			w2.now = w2.now.Add(next)
		case len(p.memory.Draining) > 0:
			w2.now = w2.now.Add(10 * time.Second)
		default:
			return
		}
	}
	t.Fatalf("the state does not converge: %+v", p.memory)
}

var replayServers = []string{"192.168.11.135", "192.168.11.138", "192.168.11.140"}

// drawWorld draws the policies, which stay fixed.
func drawWorld(t *rapid.T) *world {
	w := &world{
		desired:  newDesired(testWeb.Key),
		statuses: map[netip.Addr]health.Status{}, connections: map[netstate.DestinationKey]netstate.Connections{}, now: noon,
	}
	for _, service := range []netstate.ServiceKey{testWeb, testDNS} {
		scheduler := rapid.SampledFrom([]string{"wrr", "wrr", "sh"}).Draw(t, "scheduler")
		w.desired.State.Services[service] = netstate.Service{Scheduler: scheduler, PersistencePrefix: 32}
		policy := Policy{
			Quiesce:      rapid.Bool().Draw(t, "quiesce"),
			DrainTimeout: time.Duration(rapid.IntRange(0, 2).Draw(t, "drain")) * 30 * time.Second,
			SlowStart:    time.Duration(rapid.IntRange(0, 3).Draw(t, "slow start")) * 7 * time.Second,
			Scale:        100,
			Quorum:       rapid.Uint64Range(0, 9).Draw(t, "quorum") * 100,
			Hysteresis:   rapid.Uint64Range(0, 4).Draw(t, "hysteresis") * 100,
		}
		if rapid.Bool().Draw(t, "sorry server") {
			policy.Sorry = sorryAddr
		}
		w.desired.Policies[service] = &policy
	}
	return w
}

// change advances the clock and changes one server.
func (w *world) change(t *rapid.T, statuses ...health.Status) {
	w.now = w.now.Add(time.Duration(rapid.IntRange(0, 9000).Draw(t, "milliseconds")) * time.Millisecond)
	server := netip.MustParseAddr(rapid.SampledFrom(replayServers).Draw(t, "server"))
	w.statuses[server] = rapid.SampledFrom(statuses).Draw(t, "status")
	desired := w.desired
	desired.State.Destinations, desired.Unready = maps.Clone(desired.State.Destinations), maps.Clone(desired.Unready)
	desired.Checks = maps.Clone(desired.Checks)
	for _, service := range []netstate.ServiceKey{testWeb, testDNS} {
		key := netstate.DestinationKey{Service: service, Addr: server, Port: service.Port}
		switch rapid.SampledFrom([]string{"", "", "leaves", "weight", "ready", "unready"}).Draw(t, "what happens") {
		case "leaves":
			delete(desired.State.Destinations, key)
			delete(desired.Unready, key)
		case "weight":
			desired.State.Destinations[key] = netstate.Destination{Method: netstate.DR, Weight: 100 * rapid.Uint32Range(0, 3).Draw(t, "weight")}
			desired.Checks[key] = []Check{{Probe: health.Probe{Target: health.Target{Type: health.TCP, Addr: server, Port: 80}}, InitiallyUp: service == testDNS}}
		case "unready":
			desired.Unready[key] = "its pod is not Ready"
		case "ready":
			delete(desired.Unready, key)
		}
		w.connections = maps.Clone(w.connections)
		w.connections[key] = netstate.Connections{Active: rapid.Uint32Range(0, 1).Draw(t, "connections")}
	}
	w.desired = desired
}

// In random histories, a service with a healthy server always accepts connections, reconciling is
// idempotent, a healthy server never loses weight, and a restart does not change the final state.
func TestRandomHistoriesConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, stayed := drawWorld(t), newFakeDirector()
		var restarted *fakeDirector
		events := rapid.IntRange(1, 25).Draw(t, "events")
		restart := rapid.IntRange(1, events).Draw(t, "restart after")
		for range events {
			w.change(t, health.Unknown, health.Down, health.Up, health.Up)
			stayed.reconcile(t, w)
			stayed.checkIdempotent(t, w)
			if restarted == nil && stayed.reconciles >= 2*restart {
				restarted = stayed.restarted()
			} else if restarted != nil {
				restarted.reconcile(t, w)
				restarted.checkIdempotent(t, w)
			}
		}
		for _, server := range replayServers {
			addr := netip.MustParseAddr(server)
			if w.statuses[addr] == health.Unknown {
				w.statuses[addr] = rapid.SampledFrom([]health.Status{health.Down, health.Up}).Draw(t, "first status")
			}
		}
		stayed.settle(t, w)
		restarted.settle(t, w)
		if diff := cmp.Diff(stayed.state, restarted.state, byValue...); diff != "" {
			t.Fatalf("a restart changes the final state (-without +with):\n%s", diff)
		}
		checkEnd(t, w, stayed)
	})
}

// checkEnd checks the final state: healthy servers have their full weight unless the sorry server
// is active, and removed servers are gone.
func checkEnd(t *rapid.T, w *world, p *fakeDirector) {
	for key, destination := range w.desired.State.Destinations {
		policy := *w.desired.Policies[key.Service]
		_, sorry := p.state.Destinations[netstate.DestinationKey{Service: key.Service, Addr: sorryAddr, Port: key.Service.Port}]
		if sorry != (p.memory.QuorumLost[key.Service] && policy.Sorry.IsValid()) {
			t.Fatalf("the sorry server of %s is there: %t", key.Service, sorry)
		}
		got, present := p.state.Destinations[key]
		status, _ := w.desired.CombinedHealth(key, w.statusOf)
		switch {
		case sorry && (got.Weight > 0 || present && (key.Service.Protocol == netstate.UDP || w.desired.State.Services[key.Service].Scheduler == "sh")):
			t.Fatalf("%s is %+v beside the sorry server", key, got)
		case sorry:
		case status == health.Up && got != destination:
			t.Fatalf("%s is %+v in the end, want %+v", key, got, destination)
		case status == health.Down && (present != policy.Quiesce || got.Weight > 0):
			t.Fatalf("%s is down and there: %t, %+v", key, present, got)
		}
	}
	for key := range p.state.Destinations {
		if _, desiredWeight := w.desired.State.Destinations[key]; !desiredWeight && key.Addr != sorryAddr {
			t.Fatalf("%s is left over", key)
		}
	}
}
