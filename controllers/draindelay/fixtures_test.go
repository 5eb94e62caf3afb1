package draindelay

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
)

const (
	namespace = "lvs"
	delay     = 10 * time.Minute
)

// site is a pool with the synced directors a and b. The controller is that of a.
type site struct {
	*Controller

	t        *testing.T
	tracker  clienttesting.ObjectTracker
	recorder *events.FakeRecorder
	now      time.Time
	// creations counts the attempts, which fail with refusal. liveErr fails uncached lists.
	creations        int
	refusal, liveErr error
	// silent is true while gossip does not show the peers as warm candidates.
	silent bool
}

func makeNode(name string) *corev1.Node {
	return &corev1.Node{
		Name: name, Labels: map[string]string{"pool": "one", "director": "true"},
		Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: "1"}, Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(noon.Add(-time.Hour))},
		}},
	}
}

func makeDirector(name string) *v1alpha1.Director {
	d := &v1alpha1.Director{Name: name, Spec: v1alpha1.DirectorSpec{NodeName: name, DirectorPoolName: "one"}}
	d.Status.BootID = "1"
	for kind, reason := range map[string]string{v1alpha1.ConditionReady: v1alpha1.ReasonReady, v1alpha1.ConditionConnectionsSynced: v1alpha1.ReasonWarmedUp} {
		meta.SetStatusCondition(&d.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: reason})
	}
	return d
}

func makePool(name string, selector map[string]string) *v1alpha1.DirectorPool {
	return &v1alpha1.DirectorPool{
		Name: name, Spec: v1alpha1.DirectorPoolSpec{NodeSelector: metav1.LabelSelector{MatchLabels: selector}},
	}
}

func makeOwner() *corev1.Pod {
	return &corev1.Pod{
		Namespace: namespace, Name: "director-a", UID: "own",
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "director", UID: "set", Controller: new(true)}},
		Spec: corev1.PodSpec{
			NodeName: "a", NodeSelector: map[string]string{"director": "true"},
			ServiceAccountName: "director", ImagePullSecrets: []corev1.LocalObjectReference{{Name: "registry"}},
			Containers: []corev1.Container{{Name: "sidecar", Image: "other"}, {Name: "director", Image: "lvs:1", ImagePullPolicy: corev1.PullNever}},
		},
	}
}

func newSite(t *testing.T) *site {
	t.Helper()
	scheme := runtime.NewScheme()
	s := &site{t: t, now: noon, recorder: events.NewFakeRecorder(100)}
	s.check(errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	s.tracker = clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder())
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(s.tracker).WithObjects(
		makeOwner(), makePool("one", map[string]string{"pool": "one"}), makeNode("a"), makeNode("b"), makeDirector("a"), makeDirector("b"),
	).Build()
	cached := interceptor.NewClient(api, interceptor.Funcs{Create: s.create, List: listSlim})
	live := interceptor.NewClient(api, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
			return errors.Join(s.liveErr, c.List(ctx, list, options...))
		},
	})
	s.Controller = &Controller{
		Client: cached, Live: live, Installation: director.Installation{Reader: cached, Namespace: namespace, PodUID: "own"},
		Node: "a", Delay: delay, Address: "127.0.0.1:7958", Events: s.recorder,
		WarmCandidate: func(string) bool { return !s.silent }, Now: func() time.Time { return s.now },
	}
	return s
}

// listSlim returns only the fields that a director caches.
func listSlim(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
	return errors.Join(c.List(ctx, list, options...), meta.EachListItem(list, func(object runtime.Object) error {
		switch object := object.(type) {
		case *corev1.Pod:
			*object = *snapshot.SlimPod(object)
		case *corev1.Node:
			*object = *snapshot.SlimNode(object)
		}
		return nil
	}))
}

func (s *site) create(ctx context.Context, c client.WithWatch, object client.Object, options ...client.CreateOption) error {
	s.creations++
	if s.refusal != nil {
		return s.refusal
	}
	object.SetUID(types.UID(fmt.Sprint(s.creations)))
	return c.Create(ctx, object, options...)
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// edit changes any field of the stored object with the name of the given one.
func edit[T client.Object](s *site, object T, change func(T)) {
	s.t.Helper()
	s.check(s.Live.Get(s.t.Context(), client.ObjectKeyFromObject(object), object))
	change(object)
	kind, err := s.Client.GroupVersionKindFor(object)
	s.check(err)
	resource, _ := meta.UnsafeGuessKindToResource(kind)
	s.check(s.tracker.Update(resource, object, object.GetNamespace()))
}

// pod returns the delay pod of a node, or nil.
func (s *site) pod(node string) *corev1.Pod {
	pod := &corev1.Pod{}
	if s.Live.Get(s.t.Context(), client.ObjectKey{Namespace: namespace, Name: "director-" + node + "-drain-delay"}, pod) != nil {
		return nil
	}
	return pod
}

// start gives both nodes a running delay pod.
func (s *site) start() *site {
	s.reconcile()
	s.setPhase(corev1.PodRunning)
	other := s.pod("a")
	other.Name, other.UID, other.Spec.NodeName = "director-b-drain-delay", "b", "b"
	s.check(s.tracker.Add(other))
	s.reconcile()
	return s
}

func (s *site) setPhase(phase corev1.PodPhase) {
	edit(s, s.pod("a"), func(pod *corev1.Pod) { pod.Status.Phase = phase })
}

func (s *site) reconcile() {
	s.t.Helper()
	_, err := s.Reconcile(s.t.Context(), reconcile.Request{})
	s.check(err)
}

// pass lets time pass with the controller's periodic reconciles.
func (s *site) pass(d time.Duration) {
	for range d / resyncInterval {
		s.now = s.now.Add(resyncInterval)
		s.reconcile()
	}
}

func (s *site) cordon(node string, cordoned bool) {
	edit(s, makeNode(node), func(n *corev1.Node) { n.Spec.Unschedulable = cordoned })
}

func (s *site) setReady(node string, status corev1.ConditionStatus) {
	edit(s, makeNode(node), func(n *corev1.Node) {
		n.Status.Conditions[0].Status, n.Status.Conditions[0].LastTransitionTime = status, metav1.NewTime(s.now)
	})
}

func (s *site) setCold(node string) {
	edit(s, makeDirector(node), func(d *v1alpha1.Director) {
		meta.SetStatusCondition(&d.Status.Conditions, metav1.Condition{
			Type: v1alpha1.ConditionConnectionsSynced, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonCold,
		})
	})
}

func (s *site) evict(node string) {
	edit(s, s.pod(node), func(pod *corev1.Pod) {
		pod.DeletionTimestamp, pod.DeletionGracePeriodSeconds = new(metav1.NewTime(s.now.Add(delay))), pod.Spec.TerminationGracePeriodSeconds
	})
	s.reconcile()
}

// exit is the kubelet's deletion of a pod that has exited.
func (s *site) exit(node string) {
	s.check(s.tracker.Delete(corev1.SchemeGroupVersion.WithResource("pods"), namespace, s.pod(node).Name))
	s.reconcile()
}

func answerOf(c *Controller) string {
	w := httptest.NewRecorder()
	c.ServeHTTP(w, httptest.NewRequest(http.MethodGet, Path, nil))
	if w.Code != http.StatusOK {
		return fmt.Sprint(w.Code)
	}
	return w.Body.String()
}

// drain cordons a and evicts its pod, and lets the first answer settle.
func (s *site) drain() {
	s.t.Helper()
	s.cordon("a", true)
	s.evict("a")
	answerOf(s.Controller)
	s.now = s.now.Add(settleTime)
}

func (s *site) wantAnswer(want string) {
	s.t.Helper()
	if got := answerOf(s.Controller); got != want {
		s.t.Errorf("answer at %s: %s, want %s", s.now.Sub(noon), got, want)
	}
}

func (s *site) wantPod(want bool) {
	s.t.Helper()
	if got := s.pod("a") != nil; got != want {
		s.t.Fatalf("a pod exists at %s: %t, want %t", s.now.Sub(noon), got, want)
	}
}

// wantEvents compares the types and reasons of the new events, and returns their texts.
func (s *site) wantEvents(want ...string) (texts string) {
	s.t.Helper()
	var got []string
	for range len(s.recorder.Events) {
		text := <-s.recorder.Events
		got, texts = append(got, strings.Join(strings.Fields(text)[:2], " ")), texts+text
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("events (-want +got):\n%s", diff)
	}
	return texts
}
