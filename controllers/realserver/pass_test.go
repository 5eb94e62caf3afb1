package realserver

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// BenchmarkPass decides what a node does that has 500 pods in 50 namespaces, each pod behind two
// of 1,000 VirtualServers: that is what a change of one pod costs the agent.
func BenchmarkPass(b *testing.B) {
	const namespaces, pods, servers = 50, 500, 1000
	director := &v1alpha1.Director{ObjectMeta: metav1.ObjectMeta{Name: "lb-1"}, Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}}
	director.Status.Address, director.Status.Addresses = "192.0.2.2", []string{"192.0.2.2/24"}
	w := &world{cluster: snapshot.New(nil)}
	w.cluster.Set(b.Context(), pool())
	w.cluster.Set(b.Context(), director)
	for i := range pods {
		made := pod(fmt.Sprint("pod-", i), fmt.Sprint("app-", i%pods))
		made.Namespace = fmt.Sprint("ns-", i%namespaces)
		made.Status.PodIPs = []corev1.PodIP{{IP: netip.AddrFrom4([4]byte{10, 244, byte(i >> 8), byte(i)}).String()}}
		made.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		w.pods, w.planned = append(w.pods, *made), append(w.planned, snapshot.PlanPod(made))
	}
	for i := range servers {
		vs := selecting(fmt.Sprint("vs-", i), fmt.Sprint("app-", i%pods), v1alpha1.IPAddress(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}).String()))
		vs.Namespace, vs.UID = fmt.Sprint("ns-", i%namespaces), types.UID(fmt.Sprint(i))
		vs.CreationTimestamp = metav1.Time{Time: time.Unix(int64(i), 0)}
		w.servers = append(w.servers, *vs)
		w.cluster.Set(b.Context(), vs)
	}
	up := func(health.Probe) health.Status { return health.Up }
	for b.Loop() {
		w.snapshots = nil
		wanted, hands := wantsOf(w, plan.Preparations), handsOn(w, plan.Seen{Health: up})
		if len(wanted) != pods || len(hands.Services) != servers {
			b.Fatalf("%d pods are selected, %d services handed on", len(wanted), len(hands.Services))
		}
	}
}
