package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

// takeAs gives the Lease to a node that never renews it.
func (l *leases) takeAs(node, epoch string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lease := l.lease.DeepCopy()
	lease.Spec.HolderIdentity, lease.Annotations[election.EpochAnnotation] = &node, epoch
	l.put(lease, watch.Modified)
}

func dampedGauge(t *testing.T, registry *prometheus.Registry) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "lvs_director_takeover_damped" {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatal("lvs_director_takeover_damped is missing")
	return 0
}

func TestADampedDirectorReportsItAndProbesThroughGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, w, registry := &leases{}, &wire{exists: "lb-2"}, prometheus.NewRegistry()
		p := startAs(t, "lb-1", newNode(11), l, t.TempDir(), func(c *Config) { c.Gossip, c.Metrics = w.make, NewMetrics(registry) })
		p.Join(pool())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.SetPeers(Rank{}, nil)
		p.plan(vip1)
		pass(10 * time.Second)
		check := func(when, holder string, damped float64) {
			t.Helper()
			if got := dampedGauge(t, registry); l.holder() != holder || got != damped {
				t.Fatalf("%s: the holder is %q and the gauge %v, want %q and %v", when, l.holder(), got, holder, damped)
			}
		}

		l.takeAs("lb-2", "10")
		pass(2 * LeaseDuration)
		check("after one loss", "lb-1", 0)
		l.takeAs("lb-2", "20")
		pass(2 * LeaseDuration)
		check("after two losses", "lb-2", 1)
		w.set(func(w *wire) { w.exists = "" })
		pass(200 * time.Millisecond)
		check("after the holder's process died", "lb-1", 1)
		pass(3 * time.Minute)
		check("after three quiet minutes", "lb-1", 0)
	})
}
