package snapshot

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

var addresses = cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})

const all = Pods | EndpointSlices | RealServerNodes

func newClient(t testing.TB, objects ...client.Object) client.WithWatch {
	return snapshottest.Client(t, indexes, objects...)
}

func indexes(index func(client.Object, map[string]client.IndexerFunc)) {
	for _, kind := range allKinds {
		index(Indexes(kind))
	}
}

// read returns a Cluster of the objects, in which the given kinds of workloads have synced.
func read(t testing.TB, has Kinds, objects ...client.Object) *Cluster {
	t.Helper()
	c, err := Read(t.Context(), newClient(t, objects...), has)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func siteOfDefault() Site {
	return Site{
		Node: "lb-1", Pool: "default", Interface: "eth0", Source: netip.MustParseAddr("192.168.11.11"),
		Reserved: map[netip.Addr]string{netip.MustParseAddr("192.168.11.1"): "a gateway of node lb-1"},
	}
}

func keys(texts ...string) []netstate.Key {
	var all []netstate.Key
	for _, text := range texts {
		all = append(all, netstate.Key{Addr: netip.MustParseAddr(text)})
	}
	return all
}

func TestSnapshotHasPodsEndpointsAndPreparations(t *testing.T) {
	web1, web2 := snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1"), snapshottest.Pod("web-2", "web", "node-2", "10.0.0.2")
	mail := snapshottest.Pod("mail", "mail", "node-1", "10.0.0.3")
	db := snapshottest.Pod("db", "db", "", "")
	web2.DeletionTimestamp, web2.Finalizers = new(metav1.Now()), []string{"test.example/stay"}
	elsewhere := snapshottest.Pod("web-3", "web", "node-1", "10.0.0.4")
	elsewhere.Namespace = "other"
	leaving := snapshottest.EndpointOf(web2)
	leaving.Conditions = discoveryv1.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: new(true)}
	deleted := snapshottest.EndpointOf(snapshottest.Pod("gone", "mail", "node-1", "10.0.0.9"))
	plain := discoveryv1.Endpoint{Addresses: []string{"192.168.11.77", "192.168.11.78"}, Conditions: discoveryv1.EndpointConditions{Ready: new(false)}}
	node := &corev1.Node{Name: "node-1", Annotations: map[string]string{v1alpha1.AnnotationState: "Drained"}}
	c := read(t, all, snapshottest.Cluster(
		snapshottest.WithSelector("web", "web", "192.168.11.200"), snapshottest.WithService("mail", "mail", "192.168.11.200"),
		web1, web2, mail, db, elsewhere, node,
		snapshottest.Slice("mail-1", "mail", snapshottest.EndpointOf(mail), leaving), snapshottest.Slice("mail-2", "mail", deleted, plain), snapshottest.Slice("db-1", "db", snapshottest.EndpointOf(db)),
		// The report on web2 must be ignored: that pod is on another node.
		snapshottest.Agent("node-1", snapshottest.PreparedWith(web1, "192.168.11.200"), snapshottest.PreparedWith(web2, "192.168.11.200"), snapshottest.PreparedWith(mail)),
	)...)

	site := siteOfDefault()
	site.Reach = func(netip.Addr) (plan.Reach, bool) { return plan.Reach{Link: "eth0"}, true }
	s, missing, err := c.Snapshot(t.Context(), site, "default", keys("192.168.11.200")[0])
	if err != nil || missing != 0 {
		t.Fatalf("missing %b, %v", missing, err)
	}
	weight := map[string]string{v1alpha1.AnnotationWeight: "5"}
	addr := netip.MustParseAddr
	wantPods := []plan.Pod{
		{
			Name: client.ObjectKeyFromObject(mail), UID: mail.UID, Node: "node-1", Labels: mail.Labels, Annotations: weight,
			Addresses: []netip.Addr{addr("10.0.0.3")}, Ready: true,
		},
		{
			Name: client.ObjectKeyFromObject(web1), UID: web1.UID, Node: "node-1", Labels: web1.Labels, Annotations: weight,
			Addresses: []netip.Addr{addr("10.0.0.1")}, Ready: true,
		},
		{
			Name: client.ObjectKeyFromObject(web2), UID: web2.UID, Node: "node-2", Labels: web2.Labels, Annotations: weight,
			Addresses: []netip.Addr{addr("10.0.0.2")}, Ready: true, Terminating: true,
		},
	}
	if diff := cmp.Diff(wantPods, s.Pods, addresses); diff != "" {
		t.Errorf("pods (-want +got):\n%s", diff)
	}
	ports := []endpointslice.Port{{Name: "http", Protocol: netstate.TCP, Number: 80}}
	wantEndpoints := map[types.NamespacedName][]endpointslice.Endpoint{{Namespace: "shop", Name: "mail"}: {
		{Addr: addr("10.0.0.3"), Ports: ports, Ready: true, Serving: true, Pod: mail.UID},
		{Addr: addr("10.0.0.2"), Ports: ports, Serving: true, Terminating: true, Pod: web2.UID},
		{Addr: addr("10.0.0.9"), Ports: ports, Ready: true, Serving: true, Pod: "uid-gone"},
		{Addr: addr("192.168.11.77"), Ports: ports},
	}}
	if diff := cmp.Diff(wantEndpoints, s.Endpoints, addresses); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
	wantPrepared := map[types.UID]plan.Preparation{
		web1.UID: {PodAddresses: []netip.Addr{addr("10.0.0.1")}, VIPs: []netip.Addr{addr("192.168.11.200")}},
		mail.UID: {PodAddresses: []netip.Addr{addr("10.0.0.3")}},
	}
	if diff := cmp.Diff(wantPrepared, s.Prepared, addresses); diff != "" {
		t.Errorf("prepared (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string]string{"node-1": "Drained"}, s.NodeObjects.States); diff != "" {
		t.Errorf("states of nodes (-want +got):\n%s", diff)
	}
	if reach, known := s.LocalNode.Reach(addr("10.0.0.1")); !known || reach.Link != "eth0" {
		t.Errorf("reach = %+v, %t", reach, known)
	}
}

func TestSnapshotHasHealthCheckEndpoints(t *testing.T) {
	checker := snapshottest.Pod("scripts", "scripts", "node-1", "10.0.0.1")
	checked := snapshottest.Server("web", "192.168.11.200")
	checked.Spec.HealthChecks = []v1alpha1.HealthCheck{{
		Type: v1alpha1.HealthCheckHTTP, Port: 8080, HTTP: &v1alpha1.HTTPCheck{Endpoint: &v1alpha1.HTTPEndpoint{ServiceName: "scripts"}},
	}}
	c := read(t, all, snapshottest.Cluster(checked, checker, snapshottest.Slice("scripts-1", "scripts", snapshottest.EndpointOf(checker)))...)
	s, missing, err := c.Snapshot(t.Context(), siteOfDefault(), "default", keys("192.168.11.200")[0])
	if err != nil || missing != 0 {
		t.Fatalf("missing %b, %v", missing, err)
	}
	if found := s.Endpoints[types.NamespacedName{Namespace: "shop", Name: "scripts"}]; len(found) != 1 || found[0].Pod != checker.UID {
		t.Errorf("the endpoints are %+v, want the pod's", s.Endpoints)
	}
	if len(s.Pods) != 1 || s.Pods[0].UID != checker.UID {
		t.Errorf("pods = %+v, want the health check's pod", s.Pods)
	}
}

func TestSlimmingKeepsPlanInput(t *testing.T) {
	pod := snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1")
	pod.Spec.HostNetwork, pod.ManagedFields, pod.DeletionTimestamp = true, []metav1.ManagedFieldsEntry{{Manager: "m"}}, new(metav1.Now())
	pod.Annotations["lvs-operator.io/unknown"] = "irrelevant"
	slim := SlimPod(pod.DeepCopy())
	if diff := cmp.Diff(PlanPod(pod), PlanPod(slim), addresses); diff != "" {
		t.Errorf("pod (-want +got):\n%s", diff)
	}
	if len(slim.ManagedFields)+len(slim.Spec.Containers) > 0 || len(slim.Annotations) != 1 || len(slim.Status.Conditions) != 1 {
		t.Errorf("kept %+v", slim)
	}

	slice := snapshottest.Slice("web-1", "web", snapshottest.EndpointOf(pod), discoveryv1.Endpoint{Addresses: []string{"10.0.0.2"}})
	slimmed := slimSlice(slice.DeepCopy())
	if diff := cmp.Diff(PlanEndpoints(slice), PlanEndpoints(slimmed), addresses); diff != "" {
		t.Errorf("slice (-want +got):\n%s", diff)
	}
	for name, index := range map[string]client.IndexerFunc{"service": indexSliceService, "pods": indexSlicePods} {
		if diff := cmp.Diff(index(slice), index(slimmed)); diff != "" {
			t.Errorf("index by %s (-want +got):\n%s", name, diff)
		}
	}
	if slimmed.Endpoints[0].NodeName != nil || slimmed.Endpoints[0].Zone != nil || len(slimmed.Labels) != 1 {
		t.Errorf("kept %+v", slimmed)
	}

	agent := snapshottest.Agent("node-1", snapshottest.PreparedWith(pod, "192.168.11.200"))
	agent.Status.VirtualServers, agent.Status.HandedOnPods = []string{"shop/web"}, []string{"uid-web-1"}
	agent.Status.HandOnProblem = "Cilium routes past the node"
	node := slimRealServerNode(agent.DeepCopy())
	if diff := cmp.Diff(preparations(agent), preparations(node), addresses); diff != "" {
		t.Errorf("RealServerNode (-want +got):\n%s", diff)
	}
	if !reflect.DeepEqual(parseAgent(agent), parseAgent(node)) {
		t.Errorf("forwards %v to %v", node.Status.VirtualServers, node.Status.HandedOnPods)
	}
	if node.Status.HandOnProblem != agent.Status.HandOnProblem {
		t.Errorf("problem = %q", node.Status.HandOnProblem)
	}
	if len(node.Status.Conditions) > 0 || node.Status.Pods[0].Sandbox != "" {
		t.Errorf("kept %+v", node)
	}
}

func TestSlimPodKeepsGateAndDaemonSetOwner(t *testing.T) {
	gate := corev1.PodReadinessGate{ConditionType: v1alpha1.PodConditionRealServerReady}
	condition := corev1.PodCondition{Type: gate.ConditionType, Status: corev1.ConditionFalse, Reason: "r", Message: "m", LastTransitionTime: metav1.Now()}
	owner := metav1.OwnerReference{Kind: "DaemonSet", Name: "director", UID: "uid", Controller: new(true)}
	want := &corev1.Pod{
		OwnerReferences: []metav1.OwnerReference{owner},
		Spec:            corev1.PodSpec{ReadinessGates: []corev1.PodReadinessGate{gate}},
		Status:          corev1.PodStatus{Conditions: []corev1.PodCondition{condition}},
	}
	pod := want.DeepCopy()
	pod.Spec.ReadinessGates = append(pod.Spec.ReadinessGates, corev1.PodReadinessGate{ConditionType: "other.example/gate"})
	pod.Status.Conditions = append(pod.Status.Conditions, corev1.PodCondition{Type: "other.example/gate"})
	if diff := cmp.Diff(want, SlimPod(pod)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	pod.OwnerReferences[0].Kind = "ReplicaSet"
	if owners := SlimPod(pod).OwnerReferences; owners != nil {
		t.Errorf("kept owners %v, want none", owners)
	}
}

func TestEndpointPorts(t *testing.T) {
	for name, tc := range map[string]struct {
		port discoveryv1.EndpointPort
		want []endpointslice.Port
	}{
		"defaults to all TCP ports": {want: []endpointslice.Port{{Protocol: netstate.TCP}}},
		"UDP":                       {discoveryv1.EndpointPort{Protocol: new(corev1.ProtocolUDP), Port: new(int32(53))}, []endpointslice.Port{{Protocol: netstate.UDP, Number: 53}}},
		"SCTP":                      {discoveryv1.EndpointPort{Protocol: new(corev1.ProtocolSCTP), Port: new(int32(9))}, []endpointslice.Port{{Protocol: netstate.SCTP, Number: 9}}},
		"unknown protocol":          {discoveryv1.EndpointPort{Protocol: new(corev1.Protocol("QUIC")), Port: new(int32(9))}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, planPorts([]discoveryv1.EndpointPort{tc.port})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
