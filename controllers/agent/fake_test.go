package agent

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// fakeAgent prepares pods as soon as it receives them, except for the ignored ones.
type fakeAgent struct {
	mu      sync.Mutex
	history [][]podstate.Pod
	reports map[types.UID]podstate.Report
	ignored map[types.UID]bool
	// ownStack marks pods that have their own network stack.
	ownStack map[types.UID]bool
	err      error
	changed  wakeup.Signal
	// namespaces is the result of ManagedNamespaces. It is unknown while starting is set.
	namespaces int
	starting   bool
}

func (a *fakeAgent) ManagedNamespaces() (int, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.namespaces, !a.starting
}

func (a *fakeAgent) SetDesired(pods []podstate.Pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.history = append(a.history, pods)
	for _, pod := range pods {
		uid := types.UID(pod.UID)
		report := podstate.Report{UID: pod.UID, Namespace: pod.Namespace, Name: pod.Name, Problem: "it is ignored"}
		if a.ownStack[uid] {
			report.Sandbox, report.OwnStack = "sandbox-"+pod.UID, true
		} else if !a.ignored[uid] {
			report.Sandbox, report.Problem = "sandbox-"+pod.UID, ""
			report.VIPs = desiredPod{Pod: pod}.vipAddresses()
		}
		if a.reports == nil {
			a.reports = map[types.UID]podstate.Report{}
		}
		a.reports[uid] = report
	}
	a.changed.Notify()
}

func (a *fakeAgent) Reports() ([]podstate.Report, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.reports)), a.err
}

// vips returns a pod's VIPs in the latest desired state.
func (a *fakeAgent) vips(uid types.UID) (texts []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.history) == 0 {
		return nil
	}
	for _, pod := range a.history[len(a.history)-1] {
		for _, vip := range pod.VIPs {
			if pod.UID == string(uid) {
				texts = append(texts, vip.Addr.String())
			}
		}
	}
	return texts
}

func fakeForwarder(live client.Reader, now func() time.Time) *Forwarder {
	return &Forwarder{
		LastHop: &fakeLastHop{}, Tunnels: &fakeTunnels{}, Replies: &fakeReplies{}, Connections: &fakeConnections{}, Health: &fakeHealth{},
		Traffic: noEjections{}, Live: live, Now: now,
	}
}

type noEjections struct{}

func (noEjections) Applied(nodeplan.Plan)             {}
func (noEjections) Ejected(netstate.Key) ejection.Set { return nil }

// pool allows all VIPs of these tests except 198.51.100.0/24.
func pool() *v1alpha1.DirectorPool {
	return &v1alpha1.DirectorPool{
		Name: "default",
		Spec: v1alpha1.DirectorPoolSpec{
			NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"a": "b"}},
			Allow:        []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{"192.0.2.0/24", "10.0.0.0/8"}}},
		},
	}
}

// fixture is a Controller with a fake API server and a fake clock.
type fixture struct {
	t          *testing.T
	api        client.WithWatch
	agent      *fakeAgent
	now        time.Time
	controller *Controller
	liveFails  bool
	// addresses are the node's own.
	addresses []netip.Prefix
}

var errUnavailable = errors.New("the API server is unavailable")

func newFixture(t *testing.T, objects ...client.Object) *fixture {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, agent: &fakeAgent{ignored: map[types.UID]bool{}}, now: time.Date(2026, 11, 27, 12, 0, 0, 0, time.UTC)}
	objects = append(objects,
		&corev1.Node{Name: "node-a", UID: "node-uid", Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.0.0.1"}},
		}},
		pool(),
		&corev1.Namespace{Name: "shop"},
	)
	f.api = fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).
		WithStatusSubresource(&corev1.Pod{}, &v1alpha1.RealServerNode{}).
		WithIndex(&v1alpha1.RealServerNode{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).
		WithIndex(&corev1.Pod{}, "spec.nodeName", func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }).
		Build()
	f.restart()
	return f
}

// restart replaces the Controller and keeps the agent.
func (f *fixture) restart() {
	live := interceptor.NewClient(f.api, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if f.liveFails {
				return errUnavailable
			}
			return c.List(ctx, list, opts...)
		},
	})
	now := func() time.Time { return f.now }
	f.controller = &Controller{
		Client: f.api, Live: live, Node: "node-a", Agent: f.agent, Forwarder: fakeForwarder(live, now),
		Addresses: func() []netip.Prefix { return f.addresses },
		Events:    events.NewFakeRecorder(100), Now: now, OnSynced: func() {},
	}
}

// reconcileAfter advances the clock and reconciles twice. The second reconcile sees how the agent
// reacted to the first.
func (f *fixture) reconcileAfter(after time.Duration) {
	f.t.Helper()
	f.now = f.now.Add(after)
	for range 2 {
		if _, err := f.controller.Reconcile(f.t.Context(), request); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fixture) create(objects ...client.Object) {
	f.t.Helper()
	for _, object := range objects {
		if err := f.api.Create(f.t.Context(), object); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fixture) delete(objects ...client.Object) {
	f.t.Helper()
	for _, object := range objects {
		if err := f.api.Delete(f.t.Context(), object); err != nil {
			f.t.Fatal(err)
		}
	}
}

// gate returns the status and reason of a pod's gate: "True Prepared".
func (f *fixture) gate(name string) string {
	f.t.Helper()
	var pod corev1.Pod
	if err := f.api.Get(f.t.Context(), types.NamespacedName{Namespace: "shop", Name: name}, &pod); err != nil {
		f.t.Fatal(err)
	}
	if condition := gateCondition(&pod); condition != nil {
		return string(condition.Status) + " " + condition.Reason
	}
	return ""
}

func (f *fixture) node() v1alpha1.RealServerNode {
	f.t.Helper()
	var node v1alpha1.RealServerNode
	if err := f.api.Get(f.t.Context(), types.NamespacedName{Name: "node-a"}, &node); err != nil {
		f.t.Fatal(err)
	}
	return node
}

// pod returns a pod on the node, with the readiness gate and the label app.
func pod(name, app string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "shop", Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{"app": app},
		Spec: corev1.PodSpec{
			NodeName:       "node-a",
			Containers:     []corev1.Container{{Name: "c", Image: "i"}},
			ReadinessGates: []corev1.PodReadinessGate{{ConditionType: v1alpha1.PodConditionRealServerReady}},
		},
		Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.1.0.1"}}},
	}
}

// selectorServer returns a VirtualServer that selects pods by the label app.
func selectorServer(name, app string, vips ...v1alpha1.IPAddress) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{Namespace: "shop", Name: name, UID: types.UID(name)}
	vs.Spec.DirectorPoolName = "default"
	vs.Spec.Addresses = vips
	vs.Spec.Ports = []v1alpha1.Port{{Port: 80, Protocol: v1alpha1.ProtocolTCP}}
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": app}}
	return vs
}

// serviceServer returns a VirtualServer and its Service, which selects pods by the label app.
func serviceServer(name, service, app string, vips ...v1alpha1.IPAddress) (*v1alpha1.VirtualServer, *corev1.Service) {
	vs := selectorServer(name, app, vips...)
	vs.Spec.PodSelector, vs.Spec.ServiceName = nil, service
	return vs, &corev1.Service{
		Namespace: "shop", Name: service,
		Spec: corev1.ServiceSpec{Selector: map[string]string{"app": app}, Ports: []corev1.ServicePort{{Port: 80}}},
	}
}

// endpoints returns an EndpointSlice that lists the pods.
func endpoints(service string, pods ...*corev1.Pod) *discoveryv1.EndpointSlice {
	node := "node-a"
	slice := &discoveryv1.EndpointSlice{
		Namespace: "shop", Name: service + "-1", Labels: map[string]string{discoveryv1.LabelServiceName: service},
		AddressType: discoveryv1.AddressTypeIPv4,
	}
	for _, pod := range pods {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{pod.Status.PodIPs[0].IP}, NodeName: &node,
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		})
	}
	return slice
}
