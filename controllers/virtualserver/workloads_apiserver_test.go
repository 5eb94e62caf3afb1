//go:build envtest

package virtualserver

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// countingDirector is a director of the pool farm that counts the Planner's calls.
type countingDirector struct {
	mu      sync.Mutex
	planned map[netip.Addr]int
	removed int
	synced  int
}

func (f *countingDirector) Site() Site {
	site := siteOfDefault()
	site.Pool = "farm"
	return site
}

func (f *countingDirector) Program(d plan.Desired) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.planned[d.Key.Addr]++
}

func (f *countingDirector) Remove(netstate.Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed++
}

func (f *countingDirector) Keys() []netstate.Key { return nil }

func (f *countingDirector) Synced(string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.synced++
}

func (f *countingDirector) counts() map[netip.Addr]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.planned)
}

// requestRecorder records which resources a manager requests.
type requestRecorder struct {
	http.RoundTripper
	mu        sync.Mutex
	resources map[string]bool
}

func (a *requestRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	a.mu.Lock()
	a.resources[path.Base(request.URL.Path)] = true
	a.mu.Unlock()
	return a.RoundTripper.RoundTrip(request)
}

func (a *requestRecorder) workloads() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var all []string
	for _, resource := range []string{"endpointslices", "pods", "realservernodes"} {
		if a.resources[resource] {
			all = append(all, resource)
		}
	}
	return all
}

func startPlanner(t *testing.T) (*countingDirector, *Planner, *requestRecorder) {
	t.Helper()
	watching := &requestRecorder{resources: map[string]bool{}}
	watched := rest.CopyConfig(apiServer.Config)
	watched.Wrap(func(rt http.RoundTripper) http.RoundTripper { watching.RoundTripper = rt; return watching })
	skip := true
	mgr, err := manager.New(watched, manager.Options{
		Scheme: apiServer.Scheme, Metrics: server.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: &skip},
	})
	if err != nil {
		t.Fatal(err)
	}
	workloads, err := NewShared(mgr)
	if err != nil {
		t.Fatal(err)
	}
	f := &countingDirector{planned: map[netip.Addr]int{}}
	sites := make(chan event.TypedGenericEvent[netstate.Key], 1)
	sites <- event.TypedGenericEvent[netstate.Key]{}
	planner := &Planner{Live: apiServer.Client, Director: f, Shared: workloads, SiteChanged: sites}
	if err := planner.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	startManager(t, mgr)
	return f, planner, watching
}

// inFarm moves a test object to the namespace and pool farm.
func inFarm[T client.Object](object T) T {
	object.SetNamespace("farm")
	object.SetUID("")
	if vs, ok := any(object).(*v1alpha1.VirtualServer); ok {
		vs.Spec.DirectorPoolName = "farm"
	}
	return object
}

// createPod creates a pod and writes its status, as a kubelet would.
func createPod(t *testing.T, pod *corev1.Pod) {
	t.Helper()
	status := pod.Status
	create(t, pod)
	pod.Status = status
	if err := apiServer.Client.Status().Update(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
}

func TestWorkloadsFromAPIServer(t *testing.T) {
	create(t,
		&corev1.Namespace{Name: "farm"},
		&v1alpha1.DirectorPool{
			Name: "farm",
			Spec: v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{
				Addresses: []v1alpha1.AddressRange{"192.168.11.0/24"}, RealServers: []v1alpha1.AddressRange{"192.168.11.0/24"},
			}}},
		},
		inFarm(snapshottest.Server("static", "192.168.11.230")),
	)
	static, selected, named := netip.MustParseAddr("192.168.11.230"), netip.MustParseAddr("192.168.11.231"), netip.MustParseAddr("192.168.11.232")
	f, planner, watching := startPlanner(t)
	seen := func(vip netip.Addr) plan.Snapshot {
		s, missing, err := planner.Shared.cluster.Snapshot(t.Context(), f.Site(), "farm", netstate.Key{Addr: vip})
		if err != nil || missing != 0 {
			return plan.Snapshot{}
		}
		return s
	}
	plannedAgain := func(vip netip.Addr, before map[netip.Addr]int) func() error {
		return func() error {
			if f.counts()[vip] == before[vip] {
				return fmt.Errorf("%s is not planned again", vip)
			}
			return nil
		}
	}

	// Pods are not requested until a plan needs them. RealServerNodes always are, for the addresses
	// of nodes.
	eventually(t, plannedAgain(static, nil))
	eventually(t, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.synced == 0 {
			return fmt.Errorf("not synced")
		}
		return nil
	})
	if got := watching.workloads(); !slices.Equal(got, []string{"realservernodes"}) {
		t.Fatalf("requested %v", got)
	}

	// A podSelector needs no EndpointSlices.
	create(t, inFarm(snapshottest.WithSelector("selecting", "web", "192.168.11.231")))
	eventually(t, plannedAgain(selected, nil))
	if got := watching.workloads(); !slices.Equal(got, []string{"pods", "realservernodes"}) {
		t.Errorf("requested %v", got)
	}
	create(t, inFarm(snapshottest.WithService("naming", "web", "192.168.11.232")))
	eventually(t, plannedAgain(named, nil))
	if got := watching.workloads(); len(got) != 3 {
		t.Errorf("requested %v", got)
	}

	// Scale from zero to two pods.
	web1, web2 := inFarm(snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1")), inFarm(snapshottest.Pod("web-2", "web", "node-1", "10.0.0.2"))
	web2.Finalizers = []string{"test.example/stay"}
	createPod(t, web1)
	createPod(t, web2)
	ready := func(n int) func() error {
		return func() error {
			var up int
			for _, pod := range seen(selected).Pods {
				if pod.Ready && !pod.Terminating && len(pod.Addresses) == 1 && pod.Annotations[v1alpha1.AnnotationWeight] == "5" && len(pod.Annotations) == 1 {
					up++
				}
			}
			if up != n {
				return fmt.Errorf("%d pods are up, want %d: %+v", up, n, seen(selected).Pods)
			}
			return nil
		}
	}
	eventually(t, ready(2))

	// The agent's report reaches the plan.
	agent := snapshottest.Agent("node-1")
	create(t, agent)
	before := f.counts()
	agent.Status.Pods = []v1alpha1.PreparedPod{snapshottest.PreparedWith(web1, "192.168.11.231")}
	if err := apiServer.Client.Status().Update(t.Context(), agent); err != nil {
		t.Fatal(err)
	}
	eventually(t, func() error {
		if p := seen(selected).Prepared[web1.UID]; !slices.Equal(p.VIPs, []netip.Addr{selected}) {
			return fmt.Errorf("prepared with %+v", p)
		}
		return nil
	})
	eventually(t, plannedAgain(selected, before))

	// A slice affects only the VirtualServers that refer to its Service.
	slice := inFarm(snapshottest.Slice("web-abcde", "web", snapshottest.EndpointOf(web1), snapshottest.EndpointOf(web2)))
	for i := range slice.Endpoints {
		slice.Endpoints[i].TargetRef.Namespace = "farm"
	}
	before = f.counts()
	create(t, slice)
	eventually(t, plannedAgain(named, before))
	before = f.counts()
	slice.Endpoints[0].Conditions = discoveryv1.EndpointConditions{Ready: new(false), Serving: new(false)}
	if err := apiServer.Client.Update(t.Context(), slice); err != nil {
		t.Fatal(err)
	}
	eventually(t, plannedAgain(named, before))
	if s := seen(named); len(s.Pods) != 2 || len(s.Endpoints) != 1 {
		t.Errorf("snapshot = %+v", s)
	}
	after := f.counts()
	if after[static] != before[static] || after[selected] != before[selected] {
		t.Errorf("planned %v, before the slice %v", after, before)
	}

	// An irrelevant status update of a pod causes no plan, but a termination does.
	before = f.counts()
	web1.Status.Message = "still here"
	if err := apiServer.Client.Status().Update(t.Context(), web1); err != nil {
		t.Fatal(err)
	}
	if err := apiServer.Client.Delete(t.Context(), web2); err != nil {
		t.Fatal(err)
	}
	eventually(t, ready(1))
	eventually(t, plannedAgain(selected, before))
	eventually(t, plannedAgain(named, before))
	after = f.counts()
	if after[selected] != before[selected]+1 || after[static] != before[static] {
		t.Errorf("planned %v, before the termination %v", after, before)
	}

	// Scale to zero, and back.
	if err := apiServer.Client.Get(t.Context(), client.ObjectKeyFromObject(web2), web2); err != nil {
		t.Fatal(err)
	}
	web2.Finalizers = nil
	if err := apiServer.Client.Update(t.Context(), web2); err != nil {
		t.Fatal(err)
	}
	if err := apiServer.Client.Delete(t.Context(), web1, client.GracePeriodSeconds(0)); err != nil {
		t.Fatal(err)
	}
	if err := apiServer.Client.Delete(t.Context(), web2, client.GracePeriodSeconds(0)); client.IgnoreNotFound(err) != nil {
		t.Fatal(err)
	}
	eventually(t, func() error {
		if left := seen(selected).Pods; len(left) > 0 || len(seen(selected).VirtualServers) != 1 {
			return fmt.Errorf("left %+v", left)
		}
		return nil
	})
	before = f.counts()
	createPod(t, inFarm(snapshottest.Pod("web-3", "web", "node-1", "10.0.0.3")))
	eventually(t, ready(1))
	eventually(t, plannedAgain(selected, before))
	if f.removed > 0 {
		t.Errorf("%d keys were removed", f.removed)
	}
}
