package pipeline

import (
	"errors"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

var (
	tcp       = []health.Type{health.TCP}
	apiServer = []health.Type{health.APIServer}
	// programmed is the effect of a new plan with a TCP check.
	programmed = effects{Announceable: true, Forwarded: true, Checks: tcp, Replanned: true, PlansChanged: true, VIPChanged: true}
	// withdrawn is the effect of a removal. The VIP is still forwarded, because neighbors keep sending to it.
	withdrawn = effects{Forwarded: true, Replanned: true, PlansChanged: true, VIPChanged: true}
)

func TestLifeOfAVIP(t *testing.T) {
	runManager(t, func(t *testing.T, m *Manager, s *surroundings) {
		desired := checkedPlan(health.TCP)
		m.Program(desired)
		s.expect("a new plan", programmed)

		s.locked(func() { s.checkErr = errRefused })
		s.expect("a failed check", effects{Announceable: true, Checks: tcp, VIPChanged: true})
		s.locked(func() { s.checkErr = nil })
		s.expect("a recovery", effects{Announceable: true, Forwarded: true, Checks: tcp, VIPChanged: true})

		replanned := effects{Announceable: true, Forwarded: true, Checks: tcp, Replanned: true, PlansChanged: true}
		m.Remove(web)
		m.Program(desired)
		s.expect("a VirtualServer that is recreated at once", replanned)

		replanned.LinksChanged = true
		desired.Links = []string{"cali1"}
		m.Program(desired)
		s.expect("a server behind another interface", replanned)
		desired.DummyUp = true
		m.Program(desired)
		s.expect("a plan that needs the dummy device up", replanned)

		m.Confirm()
		if !m.Settled("default") {
			t.Error("the plans are not settled before the removal")
		}
		m.Remove(web)
		s.expect("a removal", withdrawn)
		if m.Settled("default") || !m.IsVIP(web.Addr) {
			t.Error("a lingering VIP does not count, so its routes would be pruned")
		}
		statetest.Advance(programmer.LingerTime)
		s.expect("the end of the linger time", effects{VIPChanged: true})
	})
}

func TestAPIServersAreCheckedWhileAnotherHostHasTheVIP(t *testing.T) {
	for name, tc := range map[string]struct {
		end  func(*Manager, *surroundings)
		want effects
	}{
		"the VirtualServer is deleted": {end: func(m *Manager, _ *surroundings) { m.Remove(web) }},
		"the director changes pools":   {end: func(m *Manager, _ *surroundings) { m.Reset() }},
		"the host releases the VIP": {
			end: func(m *Manager, s *surroundings) {
				s.locked(func() { s.occupied, s.checkErr = false, nil })
				statetest.Advance(time.Minute)
				// An API server that has left the plan must no longer be checked.
				m.Program(checkedPlan(health.TCP))
			},
			want: programmed,
		},
	} {
		t.Run(name, func(t *testing.T) {
			runManager(t, func(t *testing.T, m *Manager, s *surroundings) {
				s.locked(func() { s.occupied = true })
				m.Program(checkedPlan(health.TCP, health.APIServer))
				s.expect("an occupied address", effects{Checks: apiServer, VIPChanged: true})
				outcome, _ := m.Outcome(web)
				if desired, _ := m.Plan(web); desired.Key != web || !errors.As(outcome.Err, &arppolicy.AddressClaimed{}) {
					t.Errorf("the status would show the plan of %s and the error %v", desired.Key, outcome.Err)
				}
				s.locked(func() { s.checkErr = errRefused })
				s.expect("a failed check", effects{Checks: apiServer, VIPChanged: true})
				tc.end(m, s)
				s.locked(func() { s.occupied = false })
				s.expect("afterward", tc.want)
			})
		})
	}
}

func TestVIPIsWithdrawnWhenANodeReturnsWithItsAddress(t *testing.T) {
	runManager(t, func(_ *testing.T, m *Manager, s *surroundings) {
		desired := checkedPlan(health.TCP)
		desired.Holders = []string{"control-1"}
		m.Program(desired)
		s.expect("while the node is dead", programmed)
		s.locked(func() { s.occupied = true })
		s.expect("after its return", withdrawn)
	})
}

func TestLeavingThePoolStopsAllWorkButKeepsTheKernel(t *testing.T) {
	runManager(t, func(_ *testing.T, m *Manager, s *surroundings) {
		m.Program(checkedPlan(health.TCP))
		s.expect("a new plan", programmed)
		m.Remove(web)
		m.SetPool("")
		m.Reset()
		m.SetPool("other")
		m.Adopt([]netstate.Key{web})
		// The removal that was pending concerns the former pool.
		s.expect("in another pool, before its plans are known", effects{Announceable: true, Forwarded: true, VIPChanged: true})
		m.Confirm()
		m.Adopt(nil)
		s.expect("once that pool is known to lack the VIP", withdrawn)
		m.SetPool("")
		m.Reset()
		m.Program(checkedPlan(health.TCP))
		s.expect("a late plan without a pool", effects{Forwarded: true, PlansChanged: true})
	})
}

func TestCheckpointKeepsAVIPWorkingWithoutTheAPIServer(t *testing.T) {
	runManager(t, func(t *testing.T, m *Manager, s *surroundings) {
		desired := checkedPlan(health.TCP)
		desired.Nodes = map[netip.Addr]netip.Addr{netstate.DeliveryAddress(server): server}
		s.ApplyAll(t.Context(), netstate.Diff(netstate.New(), desired.State))
		m.Restore([]checkpoint.Key{checkpoint.KeyOf(desired.Stored)})
		s.expect("a restart", effects{Announceable: true, Forwarded: true, Checks: tcp, Replanned: true, VIPChanged: true})
		if !maps.Equal(s.routes, desired.Nodes) {
			t.Errorf("routes = %v, want %v", s.routes, desired.Nodes)
		}
		if !m.Planned("default") || m.Settled("default") {
			t.Error("the plans of a checkpoint must count as known, but not as settled")
		}
		s.locked(func() { s.checkErr = errRefused })
		s.expect("a failed check", effects{Announceable: true, Checks: tcp, VIPChanged: true})
	})
}

func TestCheckpointAndConfirmationBelongToOnePool(t *testing.T) {
	for name, tc := range map[string]struct {
		pools []string
		kept  bool
	}{
		"the first pool":        {pools: []string{"default"}, kept: true},
		"the same pool again":   {pools: []string{"default", "default"}, kept: true},
		"another pool":          {pools: []string{"default", "other"}},
		"no pool in between":    {pools: []string{"default", "", "default"}},
		"no pool at the outset": {pools: []string{"", "default"}},
	} {
		m := newManager(nil)
		m.Exempt([]checkpoint.Key{{Key: web}})
		m.Confirm()
		for _, pool := range tc.pools {
			m.SetPool(pool)
		}
		if exempt, planned := m.InUse(web), m.Planned(tc.pools[len(tc.pools)-1]); exempt != tc.kept || planned != tc.kept {
			t.Errorf("%s: the VIP skips the address check: %t, the plans are known: %t, want %t", name, exempt, planned, tc.kept)
		}
		m.Health.Close()
	}
}

func TestHandshakesAreWatchedOnceAServerCanBeEjected(t *testing.T) {
	runManager(t, func(t *testing.T, m *Manager, s *surroundings) {
		for _, servers := range [][]netip.Addr{{server}, {server, server.Next()}} {
			m.Program(plantest.Plan(web, servers...))
			statetest.Advance(time.Minute)
			s.locked(func() {
				if s.polled != (len(servers) > 1) {
					t.Errorf("with %d servers, handshakes are read: %t", len(servers), s.polled)
				}
			})
		}
	})
}

// A director that took over without a first result would lack servers that the active one has.
func TestHealthIsPendingOnlyForServersThatTheKernelLacks(t *testing.T) {
	for name, tc := range map[string]struct {
		scheduler string
		inKernel  bool
		result    error
		want      bool
	}{
		"no result":                               {scheduler: "wrr", result: health.ErrInconclusive, want: true},
		"no result, at weight 0 with mh":          {scheduler: "mh", result: health.ErrInconclusive, want: true},
		"no result for an adopted server":         {scheduler: "wrr", inKernel: true, result: health.ErrInconclusive},
		"no result for an adopted server with mh": {scheduler: "mh", inKernel: true, result: health.ErrInconclusive},
		"a server that is down":                   {scheduler: "wrr", result: errRefused},
	} {
		runManager(t, func(t *testing.T, m *Manager, s *surroundings) {
			desired := checkedPlan(health.TCP)
			desired.State.Services[plantest.Web(web)] = netstate.Service{Scheduler: tc.scheduler}
			if tc.inKernel {
				s.ApplyAll(t.Context(), netstate.Diff(netstate.New(), desired.State))
			}
			s.locked(func() { s.checkErr = tc.result })
			m.Program(desired)
			statetest.Advance(3 * time.Second)
			if got := m.HealthPending(); got != tc.want {
				t.Errorf("%s: HealthPending = %t, want %t", name, got, tc.want)
			}
		})
	}
}

// Statuses wait while the Manager is busy, so that they do not take the CPU from new VIPs.
func TestManyNewVIPsMakeTheManagerBusy(t *testing.T) {
	for stage, submit := range map[string]func(*Manager, netstate.Key){
		"the address check": func(m *Manager, key netstate.Key) { m.Program(plantest.Plan(key)) },
		"the kernel":        func(m *Manager, key netstate.Key) { m.AddressFree(plantest.Plan(key)) },
	} {
		m := newManager(nil)
		m.SetPool("default")
		for i, key := range vips(bulkSize) {
			submit(m, key)
			if want := i+1 == bulkSize; m.Busy() != want {
				t.Errorf("%d VIPs wait for %s: Busy = %t, want %t", i+1, stage, !want, want)
			}
		}
		m.Health.Close()
	}
}
