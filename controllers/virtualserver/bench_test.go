package virtualserver

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// bigCluster has the given number of VirtualServers with 10 real servers each, 250 nodes and three
// directors.
func bigCluster(servers int) []client.Object {
	objects := snapshottest.Cluster()
	host := func(i int) string { return fmt.Sprintf("10.1.%d.%d", i/200, 10+i%200) }
	for i := range 250 {
		objects = append(objects, &corev1.Node{
			Name: fmt.Sprintf("host-%d", i), Labels: map[string]string{"kubernetes.io/hostname": host(i)},
			Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: host(i)}}},
		})
	}
	for i := range 3 {
		objects = append(objects, snapshottest.Director(fmt.Sprintf("lb-%d", i), "default", fmt.Sprintf("10.1.9.%d", i+1), "", metav1.ConditionTrue))
	}
	objects[1].(*v1alpha1.DirectorPool).Spec.Allow = []v1alpha1.AllowRule{{
		Addresses: []v1alpha1.AddressRange{"10.2.0.0/16"}, RealServers: []v1alpha1.AddressRange{"10.1.0.0/16"},
	}}
	for i := range servers {
		vs := snapshottest.Server(fmt.Sprintf("vs-%d", i), v1alpha1.IPAddress(fmt.Sprintf("10.2.%d.%d", i/250, 1+i%250)))
		vs.Generation = 1
		vs.Spec.RealServers = nil
		for j := range 10 {
			vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(host((i*10 + j) % 250)), Weight: new(int32(1))})
		}
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: "TCP"}}
		objects = append(objects, vs)
	}
	return objects
}

// benchDirector applies every plan immediately, and takes no locks.
type benchDirector struct{ fakeProgrammer }

func (*benchDirector) Group(netip.Addr) int32        { return 0 }
func (*benchDirector) Active(int32) bool             { return true }
func (*benchDirector) Term(int32) (int64, time.Time) { return 1, time.Time{} }
func (c *benchDirector) Plan(vip netip.Addr) (plan.Desired, bool) {
	desired, programmed := c.programs[netstate.Key{Addr: vip}]
	return desired, programmed
}

func (c *benchDirector) Address(vip netip.Addr) conditions.Address {
	return conditions.Address{Programmed: true, State: c.programs[netstate.Key{Addr: vip}].State, Director: "lb-1"}
}

func (*benchDirector) Report(health.Probe) health.Report { return health.Report{Status: health.Up} }

var sizes = []int{500, 2000, 10000}

// BenchmarkEdit measures the Planner's cost for an edit of one VirtualServer.
func BenchmarkEdit(b *testing.B) {
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			planner := &Planner{Director: &fakeProgrammer{site: siteOfDefault()}, Shared: readShared(b, snapshottest.NewReader(indexes, bigCluster(n)...), 0)}
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				key := netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 2, byte(i % n / 250), byte(1 + i%n%250)})}
				if _, err := planner.Reconcile(b.Context(), key); err != nil {
					b.Fatal(err)
				}
				i++
			}
		})
	}
}

// BenchmarkUnchangedStatus measures the cost of finding that a status needs no write.
func BenchmarkUnchangedStatus(b *testing.B) {
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			director := &benchDirector{fakeProgrammer{site: siteOfDefault()}}
			objects := bigCluster(n)
			shared := readShared(b, snapshottest.NewReader(indexes, objects...), 0)
			if _, err := (&Planner{Director: director, Shared: shared}).Reconcile(b.Context(), allKeys); err != nil {
				b.Fatal(err)
			}
			now := time.Now()
			r := &Reporter{Director: director, Shared: shared, Events: events.NewFakeRecorder(16), Now: func() time.Time { return now }}
			vs := objects[len(objects)-7].(*v1alpha1.VirtualServer)
			outcome, known := r.outcome(vs)
			if !known {
				b.Fatal("the outcome is unknown")
			}
			vs.Status = conditions.VirtualServer(outcome)
			name := client.ObjectKeyFromObject(vs)
			r.setState(name, writeState{written: now, terms: map[int32]int64{0: 1}})
			b.ReportAllocs()
			for b.Loop() {
				if result, err := r.Reconcile(b.Context(), reconcile.Request{NamespacedName: name}); err != nil || result.RequeueAfter > 0 {
					b.Fatal(result, err)
				}
			}
		})
	}
}
