package virtualserver

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestMaglevReportsTheLimitOfAnotherVirtualServer(t *testing.T) {
	hashed, limited := snapshottest.Server("hashed", "192.168.11.200"), snapshottest.Server("limited", "192.168.11.201")
	hashed.Spec.Scheduler = v1alpha1.SchedulerMaglevHashing
	shared := readShared(t, newClient(t, snapshottest.Cluster(hashed, limited)...), 0)
	planner := &Planner{Director: &fakeProgrammer{site: siteOfDefault()}, Shared: shared}
	reporter := &Reporter{Director: &activeDirector{term: 1}, Shared: shared, Now: time.Now}
	if _, err := planner.Reconcile(t.Context(), allKeys); err != nil {
		t.Fatal(err)
	}
	var queued []types.NamespacedName
	shared.plans.setReporterQueue(func(names []types.NamespacedName) { queued = append(queued, names...) })

	for _, limit := range []*v1alpha1.ConnectionLimit{{PerSecond: 100}, nil} {
		queued = nil
		limited = limited.DeepCopy()
		limited.Generation++
		limited.Spec.ConnectionLimit = limit
		shared.cluster.Set(t.Context(), limited)
		if _, err := planner.Reconcile(t.Context(), netstate.Key{Addr: netip.MustParseAddr("192.168.11.201")}); err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(queued, client.ObjectKeyFromObject(hashed)) {
			t.Errorf("with the limit %v, only %v were queued", limit, queued)
		}
		for vs, want := range map[*v1alpha1.VirtualServer]bool{hashed: limit != nil, limited: false} {
			outcome, _ := reporter.outcome(vs)
			accepted := meta.FindStatusCondition(conditions.VirtualServer(outcome).Conditions, v1alpha1.ConditionAccepted)
			if strings.Contains(accepted.Message, "connection sync") != want {
				t.Errorf("with the limit %v, %s reports %q", limit, vs.Name, accepted.Message)
			}
		}
	}
}
