package agent

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
)

var request = reconcile.Request{Name: "node-a"}

func TestPodGetsVIPsOfAllSelectingVirtualServers(t *testing.T) {
	web := pod("web", "web")
	third, service := serviceServer("third", "web", "web", "192.0.2.3")
	second := selectorServer("second", "web", "192.0.2.2", "192.0.2.1")
	second.Spec.Ports[0].Port = 81
	second.Spec.Drain = &v1alpha1.Drain{Timeout: &metav1.Duration{Duration: time.Minute}}
	elsewhere := selectorServer("elsewhere", "web", "192.0.2.9")
	elsewhere.Namespace = "other"
	f := newFixture(t, web, pod("db", "db"), selectorServer("first", "web", "192.0.2.1"), second, third, service, endpoints("web", web), elsewhere)
	f.reconcileAfter(0)
	want := []podstate.Pod{{UID: "uid-web", Namespace: "shop", Name: "web", VIPs: []podstate.VIP{
		{Addr: netip.MustParseAddr("192.0.2.1"), Linger: 2 * time.Minute},
		{Addr: netip.MustParseAddr("192.0.2.2"), Linger: 2 * time.Minute},
		{Addr: netip.MustParseAddr("192.0.2.3"), Linger: 90 * time.Second},
	}}}
	if diff := cmp.Diff(want, f.agent.history[0], cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("desired pods (-want +got):\n%s", diff)
	}
	if len(f.agent.history) != 1 {
		t.Errorf("SetDesired was called %d times, want 1", len(f.agent.history))
	}
}

func TestNodeObjectAddressIsNotAVIP(t *testing.T) {
	f := newFixture(t, pod("web", "web"), selectorServer("first", "web", "10.0.0.1"))
	f.reconcileAfter(0)
	if got := f.agent.vips("uid-web"); got != nil {
		t.Errorf("desired VIPs = %v, want none", got)
	}
}

// Directors reject such a VirtualServer, so its pods get no VIP.
func TestReportedNodeAddressIsNotAVIP(t *testing.T) {
	f := newFixture(t, pod("web", "web"), selectorServer("first", "web", "192.0.2.31"), selectorServer("second", "web", "192.0.2.32"), selectorServer("third", "web", "192.0.2.33"))
	f.addresses = []netip.Prefix{netip.MustParsePrefix("192.0.2.31/24")}
	director := &v1alpha1.Director{Name: "node-b", Spec: v1alpha1.DirectorSpec{NodeName: "node-b", DirectorPoolName: "default"}}
	director.Status.Addresses = []string{"192.0.2.32/24"}
	node := &corev1.Node{Name: "node-b"}
	// The kubelet of a director's node may have mistaken a VIP for the node's address.
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.33"}}
	f.create(director, node)
	f.reconcileAfter(0)
	if got := f.agent.vips("uid-web"); !slices.Equal(got, []string{"192.0.2.33"}) {
		t.Errorf("desired VIPs = %v, want [192.0.2.33]", got)
	}
}

func TestStatusListsPreparedPods(t *testing.T) {
	f := newFixture(t, pod("web", "web"), pod("slow", "web"), pod("db", "db"), selectorServer("first", "web", "192.0.2.1"))
	f.agent.ignored["uid-slow"] = true
	f.reconcileAfter(0)
	node := f.node()
	if node.Spec.NodeName != "node-a" || len(node.OwnerReferences) != 1 || node.OwnerReferences[0].UID != "node-uid" {
		t.Errorf("unexpected metadata: %+v", node.ObjectMeta)
	}
	want := v1alpha1.RealServerNodeStatus{
		Pods: []v1alpha1.PreparedPod{
			{UID: "uid-slow", Namespace: "shop", Name: "slow", Problem: "it is ignored"},
			{UID: "uid-web", Namespace: "shop", Name: "web", Sandbox: "sandbox-uid-web", Addresses: []string{"192.0.2.1"}},
		},
		Counts:       &v1alpha1.RealServerNodeCounts{Pods: 2, Prepared: 1},
		Capabilities: []v1alpha1.Capability{v1alpha1.CapabilityServiceDNAT, v1alpha1.CapabilityPortRanges, v1alpha1.CapabilityDeliveryProbe},
		Conditions: []metav1.Condition{{
			Type: "Ready", Status: "False", Reason: "NotPrepared", LastTransitionTime: metav1.NewTime(f.now.Local()),
			Message: "1 of 2 pods lack a VIP: shop/slow (it is ignored)",
		}},
	}
	if diff := cmp.Diff(want, node.Status); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
	version := node.ResourceVersion
	f.reconcileAfter(time.Hour)
	if again := f.node(); again.ResourceVersion != version {
		t.Error("an unchanged status was written")
	}
	f.delete(&node)
	f.reconcileAfter(0)
	if again := f.node(); len(again.Status.Pods) != 2 {
		t.Errorf("status after recreation = %+v, want 2 pods", again.Status)
	}
}

func TestStatusListsNodeAddresses(t *testing.T) {
	f := newFixture(t)
	f.addresses = []netip.Prefix{netip.MustParsePrefix("10.0.0.1/8"), netip.MustParsePrefix("192.0.2.31/24")}
	f.reconcileAfter(0)
	if got := f.node().Status.Addresses; !slices.Equal(got, []string{"10.0.0.1/8", "192.0.2.31/24"}) {
		t.Errorf("status.addresses = %v, want both", got)
	}
	// A new process does not know the addresses yet.
	f.addresses = nil
	f.restart()
	f.reconcileAfter(time.Second)
	if got := f.node().Status.Addresses; len(got) != 2 {
		t.Errorf("status.addresses after a restart = %v, want both", got)
	}
}

// A previous agent may have reported such a pod as prepared. The status is corrected at once, without
// the startup grace period.
func TestPodWithOwnStackIsNotReportedAsPrepared(t *testing.T) {
	f := newFixture(t, pod("web", "web"), selectorServer("first", "web", "192.0.2.1"))
	f.reconcileAfter(0)
	if got := f.node().Status.Pods[0].Addresses; len(got) != 1 {
		t.Fatalf("initial VIPs = %v, want one", got)
	}
	f.agent.ownStack, f.agent.reports = map[types.UID]bool{"uid-web": true}, nil
	f.restart()
	f.reconcileAfter(time.Second)
	if got := f.node().Status.Pods[0]; len(got.Addresses) > 0 || got.Reason != v1alpha1.ReasonOwnNetworkStack {
		t.Errorf("pod status = %+v, want OwnNetworkStack and no VIPs", got)
	}
}

func TestStatusIsKeptWhileRuntimeIsUnavailable(t *testing.T) {
	f := newFixture(t, pod("web", "web"), selectorServer("first", "web", "192.0.2.1"))
	f.reconcileAfter(0)
	before := f.node().Status
	f.agent.err = errors.New("no answer from /run/x.sock")
	f.agent.reports = nil
	f.reconcileAfter(time.Minute)
	after := f.node().Status
	condition := meta.FindStatusCondition(after.Conditions, "Ready")
	if condition.Reason != v1alpha1.ReasonCRIUnavailable || condition.Message != runtimeUnavailable+"no answer from /run/x.sock" {
		t.Errorf("condition %+v", condition)
	}
	after.Conditions, before.Conditions = nil, nil
	if diff := cmp.Diff(before, after); diff != "" || len(after.Pods) != 1 {
		t.Errorf("status changed (-before +after):\n%s", diff)
	}
	f.agent.err = nil
	f.reconcileAfter(time.Second)
	if after := f.node().Status; len(after.Pods) != 1 || after.Pods[0].Addresses != nil {
		t.Errorf("status after recovery = %+v, want one pod without VIPs", after)
	}
}

func TestStatusIsKeptDuringStartup(t *testing.T) {
	f := newFixture(t, pod("web", "web"), pod("new", "web"), pod("db", "db"), selectorServer("first", "web", "192.0.2.1"), selectorServer("second", "db", "192.0.2.2"))
	f.reconcileAfter(0)
	f.delete(selectorServer("second", ""))
	previous := f.node().Status.Pods
	f.agent.ignored = map[types.UID]bool{"uid-web": true, "uid-new": true}
	f.agent.reports = nil
	f.restart()
	f.reconcileAfter(time.Second)
	got := f.node().Status.Pods
	if diff := cmp.Diff(previous[1:], got); diff != "" {
		t.Errorf("pods (-before +after):\n%s", diff)
	}
	// A new sandbox inherits nothing from the previous one.
	f.agent.reports["uid-new"] = podstate.Report{UID: "uid-new", Sandbox: "another"}
	f.reconcileAfter(time.Second)
	if got := f.node().Status.Pods[0]; got.Sandbox != "another" || got.Addresses != nil {
		t.Errorf("got %+v", got)
	}
	f.reconcileAfter(10 * time.Second)
	if got := f.node().Status.Pods[1]; got.Sandbox != "" || got.Addresses != nil {
		t.Errorf("got %+v", got)
	}
}

func TestGateOpensWhenPodHasItsVIPs(t *testing.T) {
	without := pod("without", "web")
	without.Spec.ReadinessGates = nil
	unready := pod("early", "web")
	unready.Status.PodIPs = nil
	f := newFixture(t, pod("web", "web"), pod("slow", "web"), pod("db", "db"), pod("no", "no"), without, unready,
		selectorServer("first", "web", "192.0.2.1"), selectorServer("refused", "no", "198.51.100.1"))
	f.agent.ignored["uid-slow"] = true
	f.reconcileAfter(0)
	want := map[string]string{
		"web": "True Prepared", "slow": "False NotPrepared", "db": "True NotSelected", "no": "True NotNeeded",
		"without": "", "early": "",
	}
	got := map[string]string{}
	for name := range want {
		got[name] = f.gate(name)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("gates (-want +got):\n%s", diff)
	}

	// A VIP that is added later does not close an open gate.
	for _, uid := range []types.UID{"uid-web", "uid-db"} {
		f.agent.ignored[uid] = true
	}
	f.create(selectorServer("second", "web", "192.0.2.5"), selectorServer("third", "db", "192.0.2.6"))
	f.agent.reports = nil
	f.reconcileAfter(time.Second)
	if web, db := f.gate("web"), f.gate("db"); web != "True Prepared" || db != "True NotSelected" {
		t.Errorf("gates %q and %q", web, db)
	}
	clear(f.agent.ignored)
	f.create(selectorServer("fourth", "none", "192.0.2.7"))
	f.agent.SetDesired(f.agent.history[len(f.agent.history)-1])
	f.reconcileAfter(time.Second)
	if slow, db := f.gate("slow"), f.gate("db"); slow != "True Prepared" || db != "True Prepared" {
		t.Errorf("gates %q and %q", slow, db)
	}
}

func TestGateWaitsForServiceEndpoint(t *testing.T) {
	web := pod("web", "web")
	vs, service := serviceServer("first", "web", "web", "192.0.2.1")
	f := newFixture(t, web, pod("db", "db"), vs, service)
	f.reconcileAfter(0)
	if got, db := f.gate("web"), f.gate("db"); got != "False NotPrepared" || db != "True NotSelected" {
		t.Errorf("gates %q and %q", got, db)
	}
	f.create(endpoints("web", web))
	f.reconcileAfter(time.Second)
	if got := f.gate("web"); got != "True Prepared" {
		t.Errorf("gate %q", got)
	}
}

func TestGateDoesNotWaitForServiceWithoutSelector(t *testing.T) {
	vs, service := serviceServer("first", "web", "web", "192.0.2.1")
	service.Spec.Selector = nil
	f := newFixture(t, pod("db", "db"), vs, service)
	f.reconcileAfter(0)
	if got, want := f.gate("db"), "True NotSelected"; got != want {
		t.Errorf("gate %q, want %q", got, want)
	}
}

// manyPods returns a fixture with n pods, each selected by its own VirtualServer.
func manyPods(t *testing.T, n int) *fixture {
	t.Helper()
	f := newFixture(t)
	for i := range n {
		app := fmt.Sprint("app", i)
		f.create(pod(app, app), selectorServer(app, app, v1alpha1.IPAddress(fmt.Sprintf("192.0.2.%d", i+1))))
	}
	f.reconcileAfter(0)
	return f
}

func TestSmallRemovalNeedsNoConfirmation(t *testing.T) {
	f := manyPods(t, 4)
	f.delete(selectorServer("app0", ""), selectorServer("app1", ""))
	f.reconcileAfter(0)
	if got := f.agent.vips("uid-app0"); got == nil {
		t.Error("a VIP was removed before the batch window ended")
	}
	f.reconcileAfter(time.Second)
	if f.agent.vips("uid-app0") != nil || f.agent.vips("uid-app1") != nil || f.agent.vips("uid-app2") == nil {
		t.Errorf("unexpected desired state: %v", f.agent.history[len(f.agent.history)-1])
	}
}

func TestMassRemovalWaitsForAPIServer(t *testing.T) {
	f := manyPods(t, 4)
	for _, name := range []string{"app0", "app1", "app2"} {
		f.delete(selectorServer(name, ""))
	}
	f.create(pod("new", "app3"))
	f.reconcileAfter(0)
	if f.agent.vips("uid-new") == nil {
		t.Error("an addition was delayed")
	}
	f.reconcileAfter(time.Second)
	f.reconcileAfter(9 * time.Second)
	if f.agent.vips("uid-app0") == nil {
		t.Error("a mass removal was not delayed")
	}
	f.liveFails = true
	f.now = f.now.Add(time.Second)
	if _, err := f.controller.Reconcile(t.Context(), request); !errors.Is(err, errUnavailable) {
		t.Errorf("Reconcile() = %v, want the error of the live list", err)
	}
	f.reconcileAfter(time.Second)
	if f.agent.vips("uid-app0") == nil {
		t.Error("a mass removal was applied without confirmation")
	}
	f.liveFails = false
	f.reconcileAfter(10 * time.Second)
	if f.agent.vips("uid-app0") != nil || f.agent.vips("uid-app2") != nil || f.agent.vips("uid-app3") == nil {
		t.Errorf("unexpected desired state: %v", f.agent.history[len(f.agent.history)-1])
	}
}

func TestMassRemovalFromStaleCacheIsNotApplied(t *testing.T) {
	f := manyPods(t, 4)
	var syncer vipSyncer
	in, err := f.controller.readLive(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	syncer.applied = desiredVIPs(in)
	for now := range 40 {
		wait, err := syncer.sync(t.Context(), f.agent, desiredPods{}, observe(f.agent), f.controller.readLive, time.Unix(int64(now), 0))
		if err != nil || wait <= 0 || len(syncer.applied.withVIPs()) != 4 {
			t.Fatalf("after %d s: sync() = %v, %v and applied %v, want 4 pods and a retry", now, wait, err, syncer.applied)
		}
	}
}

func TestDeletedPodsAreNotAMassRemoval(t *testing.T) {
	f := manyPods(t, 2)
	for i := range 2 {
		f.delete(pod(fmt.Sprint("app", i), ""))
	}
	f.agent.reports = nil
	f.reconcileAfter(0)
	if got := f.node().Status; got.Counts.Pods != 0 || len(got.Pods) != 0 {
		t.Errorf("status %+v", got)
	}
}

func TestLimitAddressesPrefersPodIPs(t *testing.T) {
	var all []netip.Addr
	for addr := netip.MustParseAddr("10.0.0.1"); len(all) < 20; addr = addr.Next() {
		all = append(all, addr)
	}
	if got := limitAddresses(all[18:19], all); len(got) != 8 || got[0] != all[18] {
		t.Errorf("got %v", got)
	}
	if got := limitAddresses(all[:1], all[2:4]); len(got) != 2 {
		t.Errorf("got %v", got)
	}
}

func TestCacheKeepsOnlyNeededFields(t *testing.T) {
	options := CacheOptions("node-a")
	for object, byObject := range options {
		if byObject.Transform == nil {
			t.Errorf("%T has no transform", object)
		}
	}
	full := pod("web", "web")
	full.Annotations = map[string]string{"lvs-operator.io/weight": "2", "other": "x"}
	full.Status.Conditions = []corev1.PodCondition{{Type: "Ready", Status: "True"}, {Type: "Initialized"}}
	before := snapshot.PlanPod(full)
	got := snapshot.SlimPod(full)
	if len(got.Spec.Containers) > 0 || len(got.Status.Conditions) != 1 {
		t.Errorf("kept %+v", got)
	}
	after := snapshot.PlanPod(got)
	before.Annotations = map[string]string{"lvs-operator.io/weight": "2"}
	if diff := cmp.Diff(before, after, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("plan input changed (-before +after):\n%s", diff)
	}
}
