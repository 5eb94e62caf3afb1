package diagnose

import (
	"context"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// remedies has the command for each case of TestRun that finds a problem.
var remedies = map[string]string{
	"the port is capped":                "kubectl lvs top -A",
	"the status alone shows a cap":      "kubectl lvs top -A",
	"the status alone shows a fault":    "kubectl -n shop edit virtualservers.lvs-operator.io web",
	"the status alone shows a conflict": "ip address flush to 192.0.2.1",
	"no director announces":             "kubectl describe directors.lvs-operator.io",
	"no director runs":                  "kubectl -n lvs describe daemonsets,pods -l app.kubernetes.io/component=director",
	"the standby gets no ARP reply":     "kubectl lvs handover a",
	"a broken server is not a firewall": suppressARP + " && ip address add 192.0.2.1/32 dev lo",
	"forwarded packets vanish":          "kubectl get directors.lvs-operator.io -o custom-columns=NODE:.metadata.name,INTERFACE:.status.interface,MAC:.status.mac",
	"a server routes the VIP back":      suppressARP + " && ip address add 192.0.2.1/32 dev lo",
	"NAT with a wrong gateway":          "ip route replace default via GATEWAY",
	"NAT to a closed port":              "kubectl lvs why 192.0.2.1:80/TCP",
	"a tunnel without an end":           "realserver run --vip 192.0.2.1 --tunnel --tunnel-from DIRECTORS",
	"a secondary link is down":          "kubectl describe directors.lvs-operator.io",
	"kube-proxy refuses":                "kubectl -n shop describe service web",
}

// drainedObject is an API server on which the pod or node of this name has the state annotation.
type drainedObject struct {
	client.Reader
	name string
}

func (d drainedObject) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	into.SetName(key.Name)
	if pod, ok := into.(*corev1.Pod); ok {
		pod.Spec.NodeName = "worker"
	}
	if key.Name == d.name {
		into.SetAnnotations(map[string]string{v1alpha1.AnnotationState: "Drained"})
	}
	return nil
}

func (drainedObject) List(context.Context, client.ObjectList, ...client.ListOption) error { return nil }

func drain(object string) func(*world, *telemetry.Server) {
	return func(w *world, server *telemetry.Server) {
		w.Reader = drainedObject{name: object}
		server.Pod = "web-1"
		server.State = string(v1alpha1.ObservedDraining)
		server.Weight = 0
	}
}

func TestRemediesDoNotDependOnMessages(t *testing.T) {
	const reworded = "an annotation: on node x; reworded: entirely"
	for name, tc := range map[string]struct {
		change         func(*world, *telemetry.Server)
		cause, command string
	}{
		"drained by the spec": {drain(""), CauseAllDrained, "kubectl -n shop edit virtualservers.lvs-operator.io web"},
		"drained pod":         {drain("web-1"), CauseAllDrained, "kubectl lvs enable -n shop pod/web-1"},
		"drained node":        {drain("worker"), CauseAllDrained, "kubectl lvs enable -n shop node/worker"},
		"drained address": {func(w *world, server *telemetry.Server) {
			drain("")(w, server)
			w.vs.Annotations = map[string]string{v1alpha1.AnnotationDrainedServers: "192.0.2.90, 192.0.2.9"}
		}, CauseAllDrained, "kubectl lvs enable -n shop --virtualserver web 192.0.2.9"},
		"dropped replies": {func(w *world, server *telemetry.Server) {
			w.vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNAT
			server.Cause = v1alpha1.ReasonRepliesDropped
			server.Command = "ufw route allow"
		}, "RepliesDropped", "ufw route allow"},
		"dropped replies, with the command only in the reason": {func(w *world, server *telemetry.Server) {
			w.vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNAT
			server.Reason = "RepliesDropped: chain x on node a drops replies; allow them: ufw route allow"
		}, "RepliesDropped", "kubectl -n shop describe virtualservers.lvs-operator.io web"},
		"firewall": {func(w *world, _ *telemetry.Server) {
			w.probes["b"].Through = telemetry.Silent
			w.probes["a"].Firewall = &telemetry.Chain{Advice: reworded, Command: "ufw allow"}
		}, "DroppedBeforeIPVS", "ufw allow"},
		"forwarding": {func(w *world, _ *telemetry.Server) {
			w.vs.Status.Conditions[1] = metav1.Condition{Type: "Programmed", Status: "False", Reason: "ForwardingDisabled", Message: reworded}
			w.state.Directors[0].Status.SecondaryInterfaces = []v1alpha1.SecondaryInterface{{Name: "eth2", Addresses: []string{"192.0.2.2/24"}}}
		}, "ForwardingDisabled", "sysctl -w net/ipv4/conf/eth2/forwarding=1"},
		"conflict": {func(w *world, _ *telemetry.Server) {
			clear(w.ports)
			status := &w.state.Directors[0].Status
			status.Conditions[0] = metav1.Condition{Type: "AddressConflict", Reason: "AddressClaimed", Message: reworded}
			status.ConflictingAddresses = []string{"192.0.2.1"}
		}, CauseAddressConflict, "ip address flush to 192.0.2.1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			server := &w.ports["a"].Servers[0]
			server.Reason = reworded
			tc.change(w, server)
			report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
			if err != nil {
				t.Fatal(err)
			}
			if got := report.Paths[0].Problem; got == nil || got.Cause != tc.cause || got.Command != tc.command {
				t.Errorf("problem = %+v, want %s and %q", got, tc.cause, tc.command)
			}
		})
	}
}

func TestRemedyForAServiceThatExceedsALimit(t *testing.T) {
	service := &corev1.Service{Namespace: "shop", Name: "web"}
	for _, reason := range []string{"SourceRangesInvalid", "TooLong"} {
		service.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionFalse, Reason: reason}}
		w := newWorld()
		w.Reader = onlyService{service: service}
		report, err := Run(t.Context(), w, &w.state, Query{Namespace: "shop", Service: "web"})
		if err != nil {
			t.Fatal(err)
		}
		if got := report.Paths[0].Problem; got == nil || got.Command != "kubectl -n shop edit service web" {
			t.Errorf("%s: problem = %+v, want an edit of the Service", reason, got)
		}
	}
}

// onlyService is an API server that has this Service.
type onlyService struct {
	drainedObject
	service *corev1.Service
}

func (o onlyService) Get(_ context.Context, _ client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	if service, ok := into.(*corev1.Service); ok {
		o.service.DeepCopyInto(service)
	}
	return nil
}

func TestRemedyForAnEditOfAGeneratedVirtualServer(t *testing.T) {
	w := newWorld()
	w.vs.Labels = map[string]string{v1alpha1.LabelService: "web"}
	w.vs.Spec.ServiceName = "web"
	w.vs.Spec.RealServers = []v1alpha1.RealServer{{Address: "192.0.2.21"}}
	w.vs.Status.Conditions[0] = metav1.Condition{Type: "Accepted", Status: "False", Reason: v1alpha1.ReasonRealServerIsDirector}
	w.Reader = drainedObject{}
	report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
	if err != nil {
		t.Fatal(err)
	}
	if got := report.Paths[0].Problem; got == nil || got.Command != "kubectl -n shop edit virtualservers.lvs-operator.io web" {
		t.Errorf("problem = %+v, want an edit of the VirtualServer, because the Service does not have its realServers", got)
	}
}
