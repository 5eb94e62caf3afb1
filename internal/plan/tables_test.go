package plan

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// hashed returns a plan with one mh service.
func hashed(weights weights, checks ...Check) Desired {
	desired := desiredOf(weights, checks...)
	desired.State.Services[testWeb] = netstate.Service{Scheduler: "mh", Flags: netstate.Fallback, PersistencePrefix: 32}
	return desired
}

// counted holds the Weight and LastWeight of a destination.
type counted struct{ Weight, Last uint32 }

func countedOf(s netstate.State) map[netstate.DestinationKey]counted {
	all := map[netstate.DestinationKey]counted{}
	for key, d := range s.Destinations {
		all[key] = counted{d.Weight, d.LastWeight}
	}
	return all
}

func TestMHKeepsServersInTheTable(t *testing.T) {
	check := checkOf(80, false)
	type table = map[netstate.DestinationKey]counted
	for name, tc := range map[string]struct {
		desired  Desired
		have     weights
		statusOf health.Status
		want     table
	}{
		"up":                         {hashed(weights{testWeb1: 5}, check), nil, health.Up, table{testWeb1: {5, 0}}},
		"down and not in the kernel": {hashed(weights{testWeb1: 5}, check), nil, health.Down, table{testWeb1: {0, 5}}},
		"down and in the kernel":     {hashed(weights{testWeb1: 5}, check), weights{testWeb1: 3}, health.Down, table{testWeb1: {0, 5}}},
		"no check result yet":        {hashed(weights{testWeb1: 5}, check), nil, health.Unknown, table{testWeb1: {0, 5}}},
		"adopted":                    {hashed(weights{testWeb1: 5}, check), weights{testWeb1: 3}, health.Unknown, table{testWeb1: {3, 0}}},
		"adopted at 0":               {hashed(weights{testWeb1: 5}, check), weights{testWeb1: 0}, health.Unknown, table{testWeb1: {0, 5}}},
		"weight 0":                   {hashed(weights{testWeb1: 0}), weights{testWeb1: 5}, health.Up, table{testWeb1: {0, 1}}},
		"removed, was at 5":          {hashed(weights{testWeb2: 1}), weights{testWeb1: 5, testWeb2: 1}, health.Up, table{testWeb1: {0, 5}, testWeb2: {1, 0}}},
		"down, for wrr":              {desiredOf(weights{testWeb1: 5}, check), nil, health.Down, table{}},
		"weight 0, for wrr":          {desiredOf(weights{testWeb1: 0}), weights{testWeb1: 5}, health.Up, table{testWeb1: {0, 0}}},
	} {
		t.Run(name, func(t *testing.T) {
			got, _, _ := evaluate(tc.desired, observed(tc.have, 1), byPort(map[uint16]health.Status{80: tc.statusOf}), Memory{}, noon)
			if diff := cmp.Diff(tc.want, countedOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
		})
	}
}

// A client with a fixed source port would never leave the server. An unchecked server may also be
// down.
func TestMHRemovesFailedUDPServers(t *testing.T) {
	service := testWeb
	service.Protocol = netstate.UDP
	server := destinationKey(service, "192.168.11.135")
	desired := hashed(weights{server: 5}, checkOf(80, false))
	desired.State.Services[service] = desired.State.Services[testWeb]
	for statusOf, have := range map[health.Status]weights{health.Down: {server: 5}, health.Unknown: nil} {
		got, _, _ := evaluate(desired, observed(have, 1), byPort(map[uint16]health.Status{80: statusOf}), Memory{}, noon)
		if len(got.Destinations) > 0 {
			t.Errorf("%v: destinations = %v, want none", statusOf, countedOf(got))
		}
	}
}

func TestMHDrainsIdleServersForTheFullTimeout(t *testing.T) {
	desired := hashed(weights{testWeb2: 1})
	have := observed(weights{testWeb1: 1, testWeb2: 1}, 0)
	got, memory, _ := evaluate(desired, have, byPort(nil), Memory{}, noon)
	if _, stays := got.Destinations[testWeb1]; !stays {
		t.Fatal("an idle server was removed immediately, but a director with connections would keep it")
	}
	got, _, _ = evaluate(desired, have, byPort(nil), memory, noon.Add(testTimeout))
	if _, stays := got.Destinations[testWeb1]; stays {
		t.Error("the server is still present after the drain timeout")
	}
}

func TestMHEnablesFallbackAndDisablesSlowStart(t *testing.T) {
	vs := spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) {
		s.Scheduler = v1alpha1.SchedulerMaglevHashing
		s.SlowStart = &v1alpha1.SlowStart{Duration: metav1.Duration{Duration: time.Minute}}
		s.RealServers[1].State = v1alpha1.RealServerDrained
	})
	got, rejected := For(testSnapshot("192.168.11.200", vs.Object()))
	if len(rejected) > 0 {
		t.Fatal(rejected)
	}
	if flags := got.State.Services[testWeb].Flags; flags != netstate.Fallback {
		t.Errorf("flags %#x, want Fallback: clients of a server at weight 0 would be refused", uint32(flags))
	}
	if policy := got.Policies[testWeb]; policy.SlowStart != 0 || policy.Scale != 1 {
		t.Errorf("a slow start of %s, scaled by %d", policy.SlowStart, policy.Scale)
	}
	want := map[netstate.DestinationKey]counted{testWeb1: {1, 0}, testWeb2: {0, 2}}
	if diff := cmp.Diff(want, countedOf(got.State), byValue...); diff != "" {
		t.Errorf("weights (-want +got):\n%s", diff)
	}
}

// Two directors see different check results, and then the same ones.
func TestMHTableDoesNotDependOnHistory(t *testing.T) {
	statuses := rapid.SampledFrom([]health.Status{health.Unknown, health.Up, health.Down})
	rapid.Check(t, func(t *rapid.T) {
		desired := hashed(weights{
			testWeb1: rapid.Uint32Range(0, 3).Draw(t, "weight"), testWeb2: rapid.Uint32Range(0, 3).Draw(t, "weight"),
		})
		desired.Checks[testWeb1], desired.Checks[testWeb2] = []Check{checkOf(81, false)}, []Check{checkOf(82, false)}
		in := func(which string) (netstate.Observation, Memory) {
			have, memory := observed(nil, 0), Memory{}
			for range rapid.IntRange(0, 4).Draw(t, which+" reconciles") {
				seen := map[uint16]health.Status{81: statuses.Draw(t, "first"), 82: statuses.Draw(t, "second")}
				have.State, memory, _ = evaluate(desired, have, byPort(seen), memory, noon)
			}
			return have, memory
		}
		final := map[uint16]health.Status{
			81: rapid.SampledFrom([]health.Status{health.Up, health.Down}).Draw(t, "first"),
			82: rapid.SampledFrom([]health.Status{health.Up, health.Down}).Draw(t, "second"),
		}
		var tables []netstate.State
		for _, which := range []string{"one", "other"} {
			have, memory := in(which)
			state, _, _ := evaluate(desired, have, byPort(final), memory, noon)
			tables = append(tables, state)
		}
		if diff := cmp.Diff(tables[0].Destinations, tables[1].Destinations, byValue...); diff != "" {
			t.Fatalf("two directors differ (-one +other):\n%s", diff)
		}
	})
}
