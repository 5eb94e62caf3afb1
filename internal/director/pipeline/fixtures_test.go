package pipeline

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

var (
	web    = netstate.Key{Addr: statetest.Host(200)}
	server = statetest.Host(31)
)

// checkedPlan returns a plan for web whose server has one check of each type.
func checkedPlan(types ...health.Type) plan.Desired {
	desired, key := plantest.Plan(web, server), plantest.Destination(web, server)
	schedule := health.Schedule{Interval: time.Second, Timeout: time.Second, RetryInterval: time.Second, FailureThreshold: 1, SuccessThreshold: 1}
	for _, kind := range types {
		probe := health.Probe{Target: health.Target{Type: kind, Addr: server, Port: 80}, Schedule: schedule}
		desired.Checks[key] = append(desired.Checks[key], plan.Check{Probe: probe})
	}
	return desired
}

// surroundings is everything that a Manager talks to: the kernel, the network, the real servers, the API server and
// the rest of the director.
type surroundings struct {
	*kerneltest.Fake
	t *testing.T
	m *Manager

	mu sync.Mutex
	// occupied means that another host answers for every VIP, and checkErr is the result of every health check.
	occupied bool
	checkErr error
	routes   map[netip.Addr]netip.Addr
	checked  map[health.Type]bool
	events   effects
	// polled means that the kernel's handshakes have been read.
	polled bool
}

// effects is what a Manager has done for the VIP web in a period.
type effects struct {
	// Announceable and Forwarded describe the VIP and its server at the end of the period.
	Announceable, Forwarded bool
	// Checks are the types of the health checks that still run then.
	Checks []health.Type
	// The remaining fields are the notifications during the period.
	Replanned, PlansChanged, LinksChanged, VIPChanged bool
}

// runManager runs a scenario in virtual time, with a Manager that has joined the pool "default".
func runManager(t *testing.T, scenario func(t *testing.T, m *Manager, s *surroundings)) {
	synctest.Test(t, func(t *testing.T) {
		s := &surroundings{Fake: kerneltest.NewFake(), t: t, routes: map[netip.Addr]netip.Addr{}, checked: map[health.Type]bool{}}
		if err := s.Prepare(t.Context(), kerneltest.ContractNode); err != nil {
			t.Fatal(err)
		}
		s.m = New(Config{
			Node: "lb-1", Handshakes: s, Director: s, Cluster: s, Kernel: s, Log: slog.New(slog.DiscardHandler),
			Checkers: map[health.Type]health.Checker{health.TCP: s, health.APIServer: s},
		})
		s.m.SetPool("default")
		var running sync.WaitGroup
		running.Go(func() { s.m.Run(t.Context()) })
		running.Go(func() { s.m.Addresses.Run(t.Context(), s, func(netip.Addr, ethernet.MAC) bool { return false }) })
		t.Cleanup(func() { running.Wait(); s.m.Health.Close() })
		scenario(t, s.m, s)
	})
}

// expect lets 20 s pass, which is enough to confirm a removal, and compares the effects since its last call.
func (s *surroundings) expect(when string, want effects) {
	s.t.Helper()
	statetest.Advance(17 * time.Second)
	s.locked(func() { clear(s.checked) })
	statetest.Advance(3 * time.Second)
	var got effects
	s.locked(func() {
		got, s.events = s.events, effects{}
		got.Checks = slices.Sorted(maps.Keys(s.checked))
	})
	_, got.Replanned = s.m.Replanned.Take()[web]
	got.Announceable = s.m.Store.MayAnnounce(web)
	got.Forwarded = s.State().Destinations[plantest.Destination(web, server)].Weight > 0
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		s.t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

func (s *surroundings) locked(access func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	access()
}

var errRefused = errors.New("connection refused")

func (s *surroundings) Check(_ context.Context, target health.Target) (_ health.Feedback, err error) {
	s.locked(func() { s.checked[target.Type], err = true, s.checkErr })
	return health.Feedback{}, err
}

func (s *surroundings) Probe(_ context.Context, targets []netip.Addr) (found neighbor.Result, _ error) {
	s.locked(func() {
		if s.occupied && slices.Contains(targets, web.Addr) {
			found.Answers = map[netip.Addr][]ethernet.MAC{web.Addr: {{2, 9}}}
		}
	})
	return found, nil
}

func (s *surroundings) AddNodes(_ context.Context, routes map[netip.Addr]netip.Addr) error {
	s.locked(func() { maps.Copy(s.routes, routes) })
	return nil
}

func (s *surroundings) SetNodes(_ context.Context, routes map[netip.Addr]netip.Addr) error {
	s.locked(func() { s.routes = maps.Clone(routes) })
	return nil
}

func (s *surroundings) Completed() (map[netstate.Path]time.Duration, error) {
	s.locked(func() { s.polled = true })
	return nil, nil
}

func (*surroundings) AllWaiting() (map[netstate.Path]time.Duration, error) { return nil, nil }
func (*surroundings) Waiting() (map[netstate.Path]time.Duration, error)    { return nil, nil }
func (*surroundings) Stop() error                                          { return nil }
func (*surroundings) Close()                                               {}

func (s *surroundings) VIPChanged(key netstate.Key) {
	s.locked(func() { s.events.VIPChanged = s.events.VIPChanged || key == web })
}

func (s *surroundings) LinksChanged() { s.locked(func() { s.events.LinksChanged = true }) }
func (s *surroundings) PlansChanged() { s.locked(func() { s.events.PlansChanged = true }) }

func (*surroundings) ListDesired(context.Context) (map[netstate.Key]struct{}, error) { return nil, nil }
func (*surroundings) PeerStatuses(plan.Desired) (none programmer.PeerStatuses)       { return none }
func (*surroundings) Ping(context.Context, netip.Addr) (replied, sent bool)          { return true, true }

func (*surroundings) LinkOf(netip.Addr) (string, error)  { return "eth0", nil }
func (s *surroundings) Network(string) arppolicy.Network { return s }
func (*surroundings) Repaired(string)                    {}
func (*surroundings) NodeOf(ethernet.MAC) string         { return "" }
func (*surroundings) OwnAddresses() []netip.Addr         { return nil }
func (*surroundings) PollHandshakes() bool               { return false }
func (*surroundings) PodRefused(netip.Addr)              {}
func (*surroundings) PodRuns(plan.PodAddress) bool       { return true }
