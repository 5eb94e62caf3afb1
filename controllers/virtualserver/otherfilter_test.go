package virtualserver

import (
	"net/netip"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The node has one network, which it shares with this pool. Only another pool reaches it through a tunnel, and a
// strict reverse path filter drops only that pool's traffic.
func TestFilterOfAnotherPoolsTunnelKeepsAVirtualServerReady(t *testing.T) {
	ready := readyWithFilter(t, "2001:db8:1::200", v1alpha1.ReasonReversePathFiltered)
	if ready.Status != metav1.ConditionTrue || ready.Reason != v1alpha1.ReasonReady {
		t.Errorf("Ready = %+v, want True", ready)
	}
}

func TestNodesFilterOfTheVIPIsInReady(t *testing.T) {
	for reason, want := range map[string]metav1.ConditionStatus{
		v1alpha1.ReasonReversePathFiltered: metav1.ConditionFalse, v1alpha1.ReasonPossiblyFiltered: metav1.ConditionTrue,
	} {
		if ready := readyWithFilter(t, "2001:db8::200", reason); ready.Status != want || ready.Reason != reason {
			t.Errorf("Ready = %+v, want %s with %s", ready, want, reason)
		}
	}
}

// readyWithFilter returns Ready of a VirtualServer at 2001:db8::200, whose pod's node reports a filter for a VIP.
func readyWithFilter(t *testing.T, vip, reason string) *metav1.Condition {
	t.Helper()
	vs := snapshottest.WithSelector("web", "web", "2001:db8::200")
	pod := snapshottest.Pod("web", "web", "web-3", "fd00:1::1")
	director := snapshottest.Director("lb-1", "default", "192.168.11.11", "2001:db8::11", metav1.ConditionTrue)
	director.Status.Addresses = []string{"192.168.11.11/24", "2001:db8::11/64"}
	agent := snapshottest.Agent("web-3")
	agent.Status.Addresses = []string{"192.168.11.3/24", "2001:db8::3/64"}
	agent.Status.VirtualServers = []string{"other/tunneled", "shop/web"}
	agent.Status.HandedOnPods = []string{string(pod.UID)}
	agent.Status.Conditions = append(agent.Status.Conditions, metav1.Condition{
		Type: v1alpha1.ConditionConnectionsTracked, Status: metav1.ConditionFalse, Reason: "ReversePathFiltered",
		Message: "firewalld's IPv6_rpfilter drops the IPv6 packets that arrive on ip6tnl0 for the node's pods",
	})
	agent.Status.ReversePathFilters = []v1alpha1.ReversePathFilter{{Message: "drops", Addresses: []string{vip}, Reason: reason}}
	objects := snapshottest.Cluster(vs, pod, director, agent)
	for _, object := range objects {
		if pool, ok := object.(*v1alpha1.DirectorPool); ok {
			pool.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"2001:db8::200-2001:db8::2ff"}
		}
	}
	shared := readShared(t, newClient(t, objects...), all)
	planning := &fakeProgrammer{site: siteOfDefault()}
	if _, err := (&Planner{Director: planning, Shared: shared}).Reconcile(t.Context(), allKeys); err != nil {
		t.Fatal(err)
	}
	desired := planning.programs[netstate.Key{Addr: netip.MustParseAddr("2001:db8::200")}]
	if len(desired.State.Destinations) != 1 {
		t.Fatalf("destinations = %+v, want the node", desired.State.Destinations)
	}
	for key, destination := range desired.State.Destinations {
		if destination.Method == netstate.TUN {
			t.Fatalf("%v is reached through a tunnel", key)
		}
	}

	reporter := &Reporter{Director: &activeDirector{term: 1, desired: desired}, Shared: shared, Now: time.Now}
	outcome, known := reporter.outcome(vs)
	if !known {
		t.Fatal("the outcome is unknown")
	}
	return meta.FindStatusCondition(conditions.VirtualServer(outcome).Conditions, v1alpha1.ConditionReady)
}
