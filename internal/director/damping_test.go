package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

// takeAs gives the Lease to a node that never renews it.
func (l *fakeLeases) takeAs(node, epoch string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lease := l.lease.DeepCopy()
	lease.Spec.HolderIdentity, lease.Annotations[election.EpochAnnotation] = &node, epoch
	l.put(lease, watch.Modified)
}

func TestDampedDirectorReportsAndProbesThroughGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, w, registry := &fakeLeases{}, &fakeGossip{exists: "lb-2"}, prometheus.NewRegistry()
		p := startAs(t, "lb-1", newNode(11), l, t.TempDir(), func(c *Config) { c.Gossip, c.Metrics = w.make, registry })
		p.Join(pool())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.SetPeers(peers.Rank{}, nil)
		p.plan(vip1)
		advance(10 * time.Second)
		check := func(when, holder string, damped float64) {
			t.Helper()
			if got := gauge(t, registry, "lvs_director_takeover_damped"); l.holder() != holder || got != damped {
				t.Fatalf("%s: the holder is %q and the gauge %v, want %q and %v", when, l.holder(), got, holder, damped)
			}
		}

		l.takeAs("lb-2", "10")
		advance(2 * state.DefaultLeaseDuration)
		check("after one loss", "lb-1", 0)
		l.takeAs("lb-2", "20")
		advance(2 * state.DefaultLeaseDuration)
		check("after two losses", "lb-2", 1)
		w.set(func(w *fakeGossip) { w.exists = "" })
		advance(200 * time.Millisecond)
		check("after the holder's process died", "lb-1", 1)
		advance(3 * time.Minute)
		check("after three quiet minutes", "lb-1", 0)
	})
}
