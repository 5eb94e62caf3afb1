package director

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
)

// hack/refdocs reads the declarations without running them, so this test compares its result with a registry.
func TestEveryMetricIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	d := newUnobserved(Config{Kernel: newNode(11), Metrics: registry})
	d.Join(pool())
	s := d.nextSession()
	s.onTransition(roles.Transition{Active: true, Reason: "Holding"})
	s.measure()
	d.metrics.countGossip("Sent")
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if len(families) < 15 {
		t.Fatalf("gathered only %d metrics", len(families))
	}
	for _, family := range families {
		if entry := "`" + family.GetName() + "`** (" + strings.ToLower(family.GetType().String()); !strings.Contains(string(text), entry) {
			t.Errorf("docs/reference/metrics.md lacks the %s %s", family.GetType(), family.GetName())
		}
	}
}

// Alerts would keep firing for a pool without an active director.
func TestGroupMetricsAreDeletedOnLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		p := startWith(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir(), registry)
		ofGroups := func() (names []string) {
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, family := range families {
				for _, metric := range family.GetMetric() {
					for _, label := range metric.GetLabel() {
						if label.GetName() == "pool" {
							names = append(names, family.GetName())
						}
					}
				}
			}
			return names
		}
		p.Join(pool())
		p.SetPeers(peers.Rank{}, nil)
		advance(5 * time.Second)
		if len(ofGroups()) == 0 {
			t.Error("no per-group metrics in a pool")
		}
		if err := p.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		advance(5 * time.Second)
		if len(ofGroups()) != 0 {
			t.Errorf("metrics %v remain after leaving the pool", ofGroups())
		}
	})
}

func TestIsolatedMetricFollowsAnyGroup(t *testing.T) {
	registry := prometheus.NewRegistry()
	d := newUnobserved(Config{Kernel: newNode(11), Metrics: registry})
	d.Join(poolWithGroups(2))
	s := d.nextSession()
	for want, isolated := range []bool{false, true} {
		s.env.SetGroup(1, state.Group{Decision: election.Decision{Isolated: isolated}})
		s.measure()
		if gauge(t, registry, "lvs_director_isolated") != float64(want) {
			t.Errorf("lvs_director_isolated is not %d", want)
		}
	}
}

func gauge(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("metric %s is missing", name)
	return 0
}

func TestLeaseMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		p := startWith(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir(), registry)
		p.Join(pool())
		p.plan(vip1)
		advance(5 * time.Second)
		if age := float64(time.Now().UnixMilli())/1000 - gauge(t, registry, "lvs_director_lease_renewed_timestamp_seconds"); age < 0 || age > 2 {
			t.Errorf("the Lease was renewed %v s ago, want at most 2", age)
		}
		if gauge(t, registry, "lvs_director_relaying") != 0 {
			t.Error("relaying without a previous director")
		}
	})
}
