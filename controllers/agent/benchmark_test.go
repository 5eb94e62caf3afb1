package agent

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
)

// BenchmarkPlan measures what a change of one pod costs the agent. The node has 500 pods in 50
// namespaces, and each pod is behind two of 1,000 VirtualServers.
func BenchmarkPlan(b *testing.B) {
	const namespaces, pods, servers = 50, 500, 1000
	director := &v1alpha1.Director{Name: "lb-1", Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}}
	director.Status.Address, director.Status.Addresses = "192.0.2.2", []string{"192.0.2.2/24"}
	in := &inputs{cluster: snapshot.New(nil)}
	in.cluster.Set(b.Context(), pool())
	in.cluster.Set(b.Context(), director)
	for i := range pods {
		p := pod(fmt.Sprint("pod-", i), fmt.Sprint("app-", i%pods))
		p.Namespace = fmt.Sprint("ns-", i%namespaces)
		p.Status.PodIPs = []corev1.PodIP{{IP: netip.AddrFrom4([4]byte{10, 244, byte(i >> 8), byte(i)}).String()}}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		in.pods, in.planPods = append(in.pods, *p), append(in.planPods, snapshot.PlanPod(p))
	}
	for i := range servers {
		vs := selectorServer(fmt.Sprint("vs-", i), fmt.Sprint("app-", i%pods), v1alpha1.IPAddress(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}).String()))
		vs.Namespace, vs.UID = fmt.Sprint("ns-", i%namespaces), types.UID(fmt.Sprint(i))
		vs.CreationTimestamp = metav1.Time{Time: time.Unix(int64(i), 0)}
		in.servers = append(in.servers, *vs)
		in.cluster.Set(b.Context(), vs)
	}
	forwarder := fakeForwarder(nil, time.Now)
	for b.Loop() {
		in.snapshots = in.buildSnapshots()
		desired, forwarded := desiredVIPs(in), forwarder.plan(in)
		if len(desired) != pods || len(forwarded.Services) != servers {
			b.Fatalf("%d pods are selected and %d services forwarded", len(desired), len(forwarded.Services))
		}
	}
}
