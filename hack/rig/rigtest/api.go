package rigtest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// Web returns a VirtualServer for port 80 of a VIP, changed by the given functions. It forwards to
// rs1 and rs2 with weights 1 and 2, and checks them by TCP every second.
func Web(name, vip string, changes ...func(*v1alpha1.VirtualServerSpec)) *v1alpha1.VirtualServer {
	first, second := v1alpha1.IPAddress(RS1IP), v1alpha1.IPAddress(RS2IP)
	if netip.MustParseAddr(vip).Is6() {
		first, second = RS1IPv6, RS2IPv6
	}
	oneSecond := metav1.Duration{Duration: time.Second}
	vs := &v1alpha1.VirtualServer{
		Namespace: metav1.NamespaceDefault, Name: name,
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:   []v1alpha1.IPAddress{v1alpha1.IPAddress(vip)},
			Ports:       []v1alpha1.Port{{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP}},
			Scheduler:   v1alpha1.SchedulerWeightedRoundRobin,
			RealServers: []v1alpha1.RealServer{{Address: first, Weight: new(int32(1))}, {Address: second, Weight: new(int32(2))}},
			HealthChecks: []v1alpha1.HealthCheck{{
				Name: "default", Type: v1alpha1.HealthCheckTCP,
				Interval: oneSecond, Timeout: metav1.Duration{Duration: 3 * time.Second}, RetryInterval: oneSecond,
				FailureThreshold: 3, SuccessThreshold: 1, InitialState: v1alpha1.InitialStateDown,
			}},
		},
	}
	for _, change := range changes {
		change(&vs.Spec)
	}
	return vs
}

// Create creates an object and deletes it when the test ends.
func (r *Rig) Create(t *testing.T, object client.Object) {
	t.Helper()
	Must(t, r.API.Create(t.Context(), object))
	t.Cleanup(func() { Must(t, client.IgnoreNotFound(r.API.Delete(context.Background(), object))) })
}

// Serve puts the VIPs on both real servers, creates the VirtualServers and waits until they are Ready.
func (r *Rig) Serve(t *testing.T, servers ...*v1alpha1.VirtualServer) {
	t.Helper()
	for _, vs := range servers {
		for _, host := range []string{network.RS1, network.RS2} {
			AddVIP(t, host, string(vs.Spec.Addresses[0]))
		}
		r.Create(t, vs)
	}
	for _, vs := range servers {
		r.AwaitReady(t, vs.Name)
	}
}

// AddVIP adds a VIP to a host's loopback interface.
func AddVIP(t *testing.T, host, vip string) {
	t.Helper()
	// Without nodad, an IPv6 address is briefly tentative even on lo, and a server cannot bind it. IPv4 ignores the flag.
	_, err := network.Run(t.Context(), host, "", "ip", "address", "replace", vip, "dev", "lo", "nodad")
	Must(t, err)
}

// VirtualServer reads a VirtualServer of the default namespace.
func (r *Rig) VirtualServer(t *testing.T, name string) *v1alpha1.VirtualServer {
	t.Helper()
	var vs v1alpha1.VirtualServer
	Must(t, r.API.Get(t.Context(), client.ObjectKey{Namespace: metav1.NamespaceDefault, Name: name}, &vs))
	return &vs
}

// AwaitReady waits until a VirtualServer is Ready and all its real servers are up.
func (r *Rig) AwaitReady(t *testing.T, name string) {
	t.Helper()
	Eventually(t, 3*time.Minute, func() error {
		status := r.VirtualServer(t, name).Status
		if counts := status.RealServerCounts; meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) && counts.Ready == counts.Total {
			return nil
		}
		return fmt.Errorf("VirtualServer %s is not Ready: %+v", name, status)
	})
}

// AwaitCondition waits until a condition of a VirtualServer has one of the reasons.
func (r *Rig) AwaitCondition(t *testing.T, name, kind string, reasons ...string) metav1.Condition {
	t.Helper()
	return awaitReason(t, "VirtualServer "+name, kind, reasons, func() []metav1.Condition { return r.VirtualServer(t, name).Status.Conditions })
}

// DirectorStatus returns the status of the node's Director, which is empty if there is none yet.
func (n *Node) DirectorStatus(t *testing.T) v1alpha1.DirectorStatus {
	t.Helper()
	var director v1alpha1.Director
	Must(t, client.IgnoreNotFound(n.api.Get(t.Context(), client.ObjectKey{Name: n.Name}, &director)))
	return director.Status
}

// AwaitCondition waits until a condition of the node's Director has one of the reasons.
func (n *Node) AwaitCondition(t *testing.T, kind string, reasons ...string) metav1.Condition {
	t.Helper()
	return awaitReason(t, "Director "+n.Name, kind, reasons, func() []metav1.Condition { return n.DirectorStatus(t).Conditions })
}

func awaitReason(t *testing.T, object, kind string, reasons []string, read func() []metav1.Condition) metav1.Condition {
	t.Helper()
	var condition *metav1.Condition
	Eventually(t, 3*time.Minute, func() error {
		condition = meta.FindStatusCondition(read(), kind)
		if condition == nil || !slices.Contains(reasons, condition.Reason) {
			return fmt.Errorf("condition %s of %s is %+v, want a reason in %q", kind, object, condition, reasons)
		}
		return nil
	})
	return *condition
}

// HasWarning reports whether the node's Director has a warning event with the reason.
func (n *Node) HasWarning(t *testing.T, reason string) bool {
	t.Helper()
	var events corev1.EventList
	Must(t, n.api.List(t.Context(), &events, client.InNamespace(metav1.NamespaceDefault), client.MatchingFields{
		"involvedObject.kind": "Director", "involvedObject.name": n.Name, "reason": reason, "type": corev1.EventTypeWarning,
	}))
	return len(events.Items) > 0
}

// AwaitWarning waits until HasWarning is true.
func (n *Node) AwaitWarning(t *testing.T, reason string) {
	t.Helper()
	Eventually(t, time.Minute, func() error {
		if !n.HasWarning(t, reason) {
			return fmt.Errorf("no warning event of Director %s has the reason %s", n, reason)
		}
		return nil
	})
}

// PatchPool applies a JSON merge patch to the DirectorPool. Cleanups may call it.
func (r *Rig) PatchPool(t *testing.T, patch string) {
	t.Helper()
	mergePatch(t, r.API, objects.Pool(), patch)
}

// Patch applies a JSON merge patch to an object.
func (r *Rig) Patch(t *testing.T, object client.Object, patch string) {
	t.Helper()
	mergePatch(t, r.API, object, patch)
}

func mergePatch(t *testing.T, api client.Writer, object client.Object, patch string) {
	t.Helper()
	Must(t, api.Patch(context.Background(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}
