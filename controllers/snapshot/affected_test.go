package snapshot

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// wantAffected checks the affected keys of the default pool.
func wantAffected(t *testing.T, got Keys, want ...string) {
	t.Helper()
	if diff := cmp.Diff(keys(want...), got.In("default"), addresses, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("affected keys (-want +got):\n%s", diff)
	}
}

// mixedCluster has VirtualServers with each source of real servers, plus the given objects.
func mixedCluster(t *testing.T, more ...client.Object) *Cluster {
	t.Helper()
	other := snapshottest.WithSelector("other", "web", "192.168.11.209")
	other.Spec.DirectorPoolName = "another"
	broken := snapshottest.WithSelector("broken", "web", "192.168.11.208")
	broken.Spec.PodSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "app", Operator: "Near"}}}
	elsewhere := snapshottest.WithSelector("elsewhere", "web", "192.168.11.207")
	elsewhere.Namespace = "other"
	everything := snapshottest.WithSelector("everything", "", "192.168.11.206")
	everything.Spec.PodSelector = &metav1.LabelSelector{}
	return read(t, all, snapshottest.Cluster(append(more,
		snapshottest.WithSelector("web", "web", "192.168.11.200", "192.168.11.201"), snapshottest.WithSelector("mail", "mail", "192.168.11.202"),
		snapshottest.WithService("web-svc", "web", "192.168.11.203"), snapshottest.WithService("mail-svc", "mail", "192.168.11.204"),
		snapshottest.Server("static", "192.168.11.205"), other, broken, elsewhere, everything,
	)...)...)
}

func TestPodAffectsSelectorsAndServices(t *testing.T) {
	web := snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1")
	p := mixedCluster(t, snapshottest.Slice("web-1", "web", snapshottest.EndpointOf(web)))
	selected := []string{"192.168.11.200", "192.168.11.201", "192.168.11.203", "192.168.11.206"}
	for name, tc := range map[string]struct {
		change func(*corev1.Pod)
		want   []string
	}{
		"a heartbeat": {change: func(pod *corev1.Pod) {
			pod.ResourceVersion = "7"
			pod.Status.Conditions[1].LastProbeTime = metav1.Now()
			pod.Status.Conditions[0].Status = corev1.ConditionFalse
		}},
		"an unrelated annotation": {change: func(pod *corev1.Pod) { pod.Annotations["elsewhere.example/checksum"] = "4567" }},
		"its weight":              {change: func(pod *corev1.Pod) { pod.Annotations[v1alpha1.AnnotationWeight] = "6" }, want: selected},
		"its state":               {change: func(pod *corev1.Pod) { pod.Annotations[v1alpha1.AnnotationState] = "Drained" }, want: selected},
		"readiness":               {change: func(pod *corev1.Pod) { pod.Status.Conditions[1].Status = corev1.ConditionFalse }, want: selected},
		"termination":             {change: func(pod *corev1.Pod) { pod.DeletionTimestamp = new(metav1.Now()) }, want: selected},
		"failure":                 {change: func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodFailed }, want: selected},
		"an address":              {change: func(pod *corev1.Pod) { pod.Status.PodIPs = append(pod.Status.PodIPs, corev1.PodIP{IP: "fd00::1"}) }, want: selected},
		"its node":                {change: func(pod *corev1.Pod) { pod.Spec.NodeName = "node-2" }, want: selected},
		"another label": {
			change: func(pod *corev1.Pod) { pod.Labels["app"] = "mail" },
			want:   []string{"192.168.11.200", "192.168.11.201", "192.168.11.202", "192.168.11.203", "192.168.11.206"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			after := web.DeepCopy()
			tc.change(after)
			wantAffected(t, p.podChanged(t.Context(), web, after), tc.want...)
		})
	}
	wantAffected(t, p.podChanged(t.Context(), nil, web), selected...)
	wantAffected(t, p.podChanged(t.Context(), web, nil), selected...)
	// This pod is in another namespace, and in no EndpointSlice.
	stranger := snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1")
	stranger.Namespace = "other"
	wantAffected(t, p.podChanged(t.Context(), nil, stranger), "192.168.11.207")
	// Until EndpointSlices have synced, only selectors apply.
	p.Workloads.synced = Pods
	wantAffected(t, p.podChanged(t.Context(), nil, web), "192.168.11.200", "192.168.11.201", "192.168.11.206")
}

func TestSliceAffectsServersOfItsService(t *testing.T) {
	p := mixedCluster(t)
	web := snapshottest.Slice("web-1", "web", snapshottest.EndpointOf(snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1")))
	for name, tc := range map[string]struct {
		change func(*discoveryv1.EndpointSlice)
		want   []string
	}{
		"irrelevant fields": {change: func(s *discoveryv1.EndpointSlice) {
			s.ResourceVersion, s.Endpoints[0].Zone, s.Annotations = "7", new("b"), map[string]string{"a": "b"}
		}},
		"readiness":       {change: func(s *discoveryv1.EndpointSlice) { s.Endpoints[0].Conditions.Ready = new(false) }, want: []string{"192.168.11.203"}},
		"termination":     {change: func(s *discoveryv1.EndpointSlice) { s.Endpoints[0].Conditions.Terminating = new(true) }, want: []string{"192.168.11.203"}},
		"a port":          {change: func(s *discoveryv1.EndpointSlice) { s.Ports[0].Port = new(int32(81)) }, want: []string{"192.168.11.203"}},
		"no endpoints":    {change: func(s *discoveryv1.EndpointSlice) { s.Endpoints = nil }, want: []string{"192.168.11.203"}},
		"another pod":     {change: func(s *discoveryv1.EndpointSlice) { s.Endpoints[0].TargetRef.UID = "new" }, want: []string{"192.168.11.203"}},
		"another Service": {change: func(s *discoveryv1.EndpointSlice) { s.Labels[discoveryv1.LabelServiceName] = "mail" }, want: []string{"192.168.11.203", "192.168.11.204"}},
		"no Service":      {change: func(s *discoveryv1.EndpointSlice) { delete(s.Labels, discoveryv1.LabelServiceName) }, want: []string{"192.168.11.203"}},
	} {
		t.Run(name, func(t *testing.T) {
			after := web.DeepCopy()
			tc.change(after)
			wantAffected(t, p.sliceChanged(web, after), tc.want...)
		})
	}
	wantAffected(t, p.sliceChanged(nil, web), "192.168.11.203")
	wantAffected(t, p.sliceChanged(web, nil), "192.168.11.203")
	web.Namespace = "other"
	wantAffected(t, p.sliceChanged(nil, web))
}

func TestAgentAffectsServersOfChangedPods(t *testing.T) {
	web, mail := snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1"), snapshottest.Pod("mail-1", "mail", "node-1", "10.0.0.2")
	far := snapshottest.Pod("mail-2", "mail", "node-2", "10.0.0.3")
	p := mixedCluster(t, web, mail, far)
	before := snapshottest.Agent("node-1", snapshottest.PreparedWith(web, "192.168.11.200"), snapshottest.PreparedWith(mail))
	for name, tc := range map[string]struct {
		before, after *v1alpha1.RealServerNode
		want          []string
	}{
		"reordered pods": {before: before, after: snapshottest.Agent("node-1", snapshottest.PreparedWith(mail), snapshottest.PreparedWith(web, "192.168.11.200"))},
		"a VIP is added": {
			before: before, after: snapshottest.Agent("node-1", snapshottest.PreparedWith(web, "192.168.11.200"), snapshottest.PreparedWith(mail, "192.168.11.202")),
			want: []string{"192.168.11.202", "192.168.11.206"},
		},
		"a pod is removed": {
			before: before, after: snapshottest.Agent("node-1", snapshottest.PreparedWith(mail)),
			want: []string{"192.168.11.200", "192.168.11.201", "192.168.11.206"},
		},
		"a pod of another node": {before: before, after: snapshottest.Agent("node-1", append(before.Status.Pods, snapshottest.PreparedWith(far, "192.168.11.202"))...)},
		"a pod of its own":      {after: snapshottest.Agent("node-2", snapshottest.PreparedWith(far, "192.168.11.202")), want: []string{"192.168.11.202", "192.168.11.206"}},
		"an unknown pod":        {before: before, after: snapshottest.Agent("node-1", append(before.Status.Pods, snapshottest.PreparedWith(snapshottest.Pod("ghost", "web", "node-1", "10.0.0.9")))...)},
		"the agent is new":      {after: before, want: []string{"192.168.11.200", "192.168.11.201", "192.168.11.202", "192.168.11.206"}},
		"the agent is deleted":  {before: before, want: []string{"192.168.11.200", "192.168.11.201", "192.168.11.202", "192.168.11.206"}},
	} {
		t.Run(name, func(t *testing.T) {
			wantAffected(t, p.preparationsChanged(t.Context(), tc.before, tc.after), tc.want...)
		})
	}
	p.Workloads.synced = RealServerNodes
	wantAffected(t, p.preparationsChanged(t.Context(), nil, before))
}

// Set itself must report these keys, because another handler of the same event may run first.
func TestSetReportsKeysOfForwardedPods(t *testing.T) {
	knowing := func(pods ...string) *v1alpha1.RealServerNode {
		agent := snapshottest.Agent("node-1")
		agent.Status.HandedOnPods = pods
		return agent
	}
	p := mixedCluster(t, snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1"), snapshottest.Pod("mail-1", "mail", "node-1", "10.0.0.2"), knowing("uid-web-1"))
	for _, agent := range []*v1alpha1.RealServerNode{knowing("uid-mail-1", "uid-web-1"), knowing("uid-web-1")} {
		wantAffected(t, p.Set(t.Context(), agent).Keys, "192.168.11.202", "192.168.11.206")
	}
}

func TestNodeStateAffectsItsPods(t *testing.T) {
	p := mixedCluster(t, snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1"), snapshottest.Pod("mail-1", "mail", "node-2", "10.0.0.2"))
	node := &corev1.Node{Name: "node-2"}
	drained := node.DeepCopy()
	drained.Annotations = map[string]string{v1alpha1.AnnotationState: "Drained"}
	heartbeat := drained.DeepCopy()
	heartbeat.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, LastHeartbeatTime: metav1.Now()}}
	wantAffected(t, p.Set(t.Context(), node).Keys)
	wantAffected(t, p.Set(t.Context(), drained).Keys, "192.168.11.202", "192.168.11.206")
	wantAffected(t, p.Set(t.Context(), heartbeat).Keys)
	wantAffected(t, p.Delete(t.Context(), heartbeat).Keys, "192.168.11.202", "192.168.11.206")
	p.Workloads.synced = 0
	wantAffected(t, p.Set(t.Context(), drained).Keys)
}

func TestStatusUpdateAffectsNothing(t *testing.T) {
	before := snapshottest.Server("web", "192.168.11.200")
	reported, edited, drained := before.DeepCopy(), before.DeepCopy(), before.DeepCopy()
	reported.Status.Conditions = []metav1.Condition{{Type: "Ready"}}
	edited.Generation++
	drained.Annotations = map[string]string{v1alpha1.AnnotationDrainedServers: "192.168.11.135"}
	declared := before.DeepCopy()
	declared.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: "healthChecks"}
	for name, tc := range map[string]struct {
		after *v1alpha1.VirtualServer
		want  []string
	}{
		"status":                   {reported, nil},
		"spec":                     {edited, []string{"192.168.11.200"}},
		"drained by an annotation": {drained, []string{"192.168.11.200"}},
		"declared by its Service":  {declared, []string{"192.168.11.200"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := read(t, 0, snapshottest.Cluster(before.DeepCopy())...)
			wantAffected(t, c.Set(t.Context(), tc.after).Keys, tc.want...)
		})
	}
}

func TestChangeHandlerSkipsInitialList(t *testing.T) {
	var got []string
	handler := changeHandler(func(before, after *corev1.Pod) {
		name := func(pod *corev1.Pod) string {
			if pod == nil {
				return "-"
			}
			return pod.Name
		}
		got = append(got, name(before)+">"+name(after))
	})
	a, b := snapshottest.Pod("a", "", "", ""), snapshottest.Pod("b", "", "", "")
	handler.OnAdd(a, true)
	handler.OnAdd(a, false)
	handler.OnUpdate(a, b)
	handler.OnDelete(b)
	handler.OnDelete(toolscache.DeletedFinalStateUnknown{Key: "shop/a", Obj: a})
	handler.OnAdd(&corev1.Node{}, false)
	if want := []string{"->a", "a>b", "b>-", "a>-"}; !slices.Equal(got, want) {
		t.Errorf("got calls %v, want %v", got, want)
	}
}

func TestSliceOfLargeServiceAffectsOneKey(t *testing.T) {
	var objects []client.Object
	for i := range 50 {
		objects = append(objects, snapshottest.WithService(fmt.Sprintf("vs-%d", i), fmt.Sprintf("svc-%d", i), v1alpha1.IPAddress(fmt.Sprintf("192.168.11.%d", 100+i))))
	}
	var changed *discoveryv1.EndpointSlice
	for i := range 10 {
		slice := snapshottest.Slice(fmt.Sprintf("svc-7-%d", i), "svc-7")
		for j := range 100 {
			pod := snapshottest.Pod(fmt.Sprintf("web-%d-%d", i, j), "web", "node-1", fmt.Sprintf("10.0.%d.%d", i, j))
			slice.Endpoints = append(slice.Endpoints, snapshottest.EndpointOf(pod))
			objects = append(objects, pod)
		}
		changed = slice
		objects = append(objects, slice)
	}
	p := read(t, all, snapshottest.Cluster(objects...)...)
	after := changed.DeepCopy()
	after.Endpoints[17].Conditions.Ready = new(false)
	wantAffected(t, p.sliceChanged(changed, after), "192.168.11.107")

	s, _, err := p.Snapshot(t.Context(), siteOfDefault(), "default", netstate.Key{Addr: netip.MustParseAddr("192.168.11.107")})
	if err != nil || len(s.Pods) != 1000 || len(s.VirtualServers) != 1 {
		t.Errorf("%d pods and %d VirtualServers, %v", len(s.Pods), len(s.VirtualServers), err)
	}
	for _, endpoints := range s.Endpoints {
		if len(endpoints) != 1000 {
			t.Errorf("%d endpoints", len(endpoints))
		}
	}
}

func TestVirtualServerAffectsConnectedKeys(t *testing.T) {
	a, b := snapshottest.Server("a", "192.168.11.200", "192.168.11.201"), snapshottest.Server("b", "192.168.11.201", "192.168.11.202")
	cluster := read(t, 0, snapshottest.Cluster(a, b, snapshottest.Server("c", "192.168.11.203"))...)
	wantAffected(t, cluster.Delete(t.Context(), a).Keys, "192.168.11.200", "192.168.11.201", "192.168.11.202")
	labeled := &corev1.Namespace{Name: "shop", Labels: map[string]string{"team": "a"}}
	wantAffected(t, cluster.Set(t.Context(), labeled).Keys, "192.168.11.201", "192.168.11.202", "192.168.11.203")
	wantAffected(t, cluster.Set(t.Context(), labeled).Keys)
}

func TestDirectorAffectsKeysConnectedToWorkloads(t *testing.T) {
	c := read(t, 0, snapshottest.Cluster(
		snapshottest.WithSelector("pods", "web", "192.168.11.200", "192.168.11.201"), snapshottest.Server("static", "192.168.11.201", "192.168.11.202"),
		snapshottest.Director("lb-1", "default", "192.168.11.2", "", metav1.ConditionTrue),
	)...)
	moved := snapshottest.Director("lb-1", "default", "192.168.11.200", "", metav1.ConditionTrue)
	wantAffected(t, c.Set(t.Context(), moved).Keys, "192.168.11.200", "192.168.11.201", "192.168.11.202")
}
