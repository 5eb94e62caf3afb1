package virtualserver

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	goruntime "runtime"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// prompt is a director that has everything in its kernel at once, whose real servers are all
// up or all down.
type prompt struct {
	mu      sync.Mutex
	plans   map[netip.Addr]plan.Desired
	synced  int
	down    bool
	changed chan event.TypedGenericEvent[netstate.Key]
}

func (*prompt) Site() Site                    { return siteOfDefault() }
func (*prompt) Group(netip.Addr) int32        { return 0 }
func (*prompt) Active(int32) bool             { return true }
func (*prompt) Term(int32) (int64, time.Time) { return 1, time.Time{} }

func (p *prompt) Program(d plan.Desired) {
	p.mu.Lock()
	p.plans[d.Key.Addr] = d
	p.mu.Unlock()
	p.changed <- event.TypedGenericEvent[netstate.Key]{Object: d.Key}
}

func (p *prompt) Remove(key netstate.Key) {
	p.mu.Lock()
	delete(p.plans, key.Addr)
	p.mu.Unlock()
	p.changed <- event.TypedGenericEvent[netstate.Key]{Object: key}
}

func (p *prompt) Served() []netstate.Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []netstate.Key
	for vip := range p.plans {
		all = append(all, netstate.Key{Addr: vip})
	}
	return all
}

func (p *prompt) Synced(string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.synced++
}

func (p *prompt) Plan(vip netip.Addr) (plan.Desired, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d, served := p.plans[vip]
	return d, served
}

func (p *prompt) Address(vip netip.Addr) conditions.Address {
	d, served := p.Plan(vip)
	address := conditions.Address{Programmed: served, State: d.State, Director: "lb-1"}
	if p.Report(health.Probe{}).Status == health.Down {
		address.State.Destinations = nil
	}
	return address
}

func (p *prompt) Report(health.Probe) health.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		return health.Report{Status: health.Down}
	}
	return health.Report{Status: health.Up}
}

// turn has all real servers go down or come up.
func (p *prompt) turn(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	for _, key := range p.Served() {
		p.changed <- event.TypedGenericEvent[netstate.Key]{Object: key}
	}
}

// manage runs planner and reporter of a director beside an API in memory that has the
// objects.
func manage(t testing.TB, objects ...client.Object) (*prompt, *snapshottest.API, *Workloads) {
	t.Helper()
	scheme := newClient(t).Scheme()
	api := snapshottest.NewAPI(t, scheme, []client.Object{
		&v1alpha1.VirtualServer{}, &v1alpha1.DirectorPool{}, &v1alpha1.Director{}, &v1alpha1.RealServerNode{},
		&corev1.Node{}, &corev1.Namespace{}, &corev1.Pod{}, &discoveryv1.EndpointSlice{},
	}, objects...)
	skip := true
	mgr, err := manager.New(api.Config(), manager.Options{
		Scheme: scheme, Logger: logr.Discard(), Metrics: server.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: &skip},
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return api.Mapper(), nil },
		Cache:          cache.Options{DefaultTransform: cache.TransformStripManagedFields()},
	})
	if err != nil {
		t.Fatal(err)
	}
	shared, err := NewWorkloads(mgr)
	if err != nil {
		t.Fatal(err)
	}
	p := &prompt{plans: map[netip.Addr]plan.Desired{}, changed: make(chan event.TypedGenericEvent[netstate.Key], 64)}
	sites := make(chan event.TypedGenericEvent[netstate.Key], 1)
	sites <- event.TypedGenericEvent[netstate.Key]{}
	for _, s := range []interface{ SetupWithManager(manager.Manager) error }{
		&Planner{Live: mgr.GetAPIReader(), Director: p, Workloads: shared, SiteChanged: sites},
		&Reporter{Client: mgr.GetClient(), Director: p, Changed: p.changed, Workloads: shared, Events: &events.FakeRecorder{}, Now: time.Now},
	} {
		if err := s.SetupWithManager(mgr); err != nil {
			t.Fatal(err)
		}
	}
	ctx, end := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() {
		end()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return p, api, shared
}

// ready counts the VirtualServers whose condition Ready has a status, as the cache has them.
func ready(t testing.TB, shared *Workloads, status metav1.ConditionStatus) (n int) {
	t.Helper()
	for _, name := range shared.cluster.All() {
		vs, err := shared.cluster.VirtualServer(context.Background(), name)
		if err != nil {
			t.Fatal(err)
		}
		if meta.IsStatusConditionPresentAndEqual(vs.Status.Conditions, v1alpha1.ConditionReady, status) {
			n++
		}
	}
	return n
}

// await looks until so many VirtualServers have that status.
func await(t testing.TB, shared *Workloads, n int, status metav1.ConditionStatus) {
	t.Helper()
	// To look costs as much as there is.
	ticker := time.NewTicker(20*time.Millisecond + time.Duration(n)*100*time.Microsecond)
	defer ticker.Stop()
	for end := time.Now().Add(2*time.Minute + time.Duration(n)*100*time.Millisecond); ; <-ticker.C {
		if is := ready(t, shared, status); is == n {
			return
		} else if time.Now().After(end) {
			t.Fatalf("%d of %d are %s", is, n, status)
		}
	}
}

// wantWrites waits until there have been so many, and wants no more.
func wantWrites(t *testing.T, api *snapshottest.API, want int) {
	t.Helper()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for end := time.Now().Add(time.Minute); api.Writes() < want && time.Now().Before(end); <-ticker.C {
	}
	if writes := api.Writes(); writes != want {
		t.Errorf("%d writes, want %d", writes, want)
	}
}

func TestEachVirtualServerIsWrittenOnceForEachChange(t *testing.T) {
	const n = 40
	director, api, shared := manage(t, bigCluster(n)...)
	await(t, shared, n, metav1.ConditionTrue)
	// Its addresses and all else have different owners, which do not wait for each other.
	wantWrites(t, api, 2*n)
	director.turn(true)
	await(t, shared, n, metav1.ConditionFalse)
	wantWrites(t, api, 3*n)
	// What is new, changed or gone while it runs.
	added := snapshottest.Server("added", "10.2.9.9")
	added.Spec.RealServers[0].Address = "10.1.0.10"
	added.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: "TCP"}}
	api.Set(t, added)
	await(t, shared, n+1, metav1.ConditionFalse)
	api.Set(t, &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "new"},
		Status:     corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.2.9.9"}}},
	})
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for range 500 {
		vs, err := shared.cluster.VirtualServer(t.Context(), types.NamespacedName{Namespace: "shop", Name: "added"})
		if err != nil {
			t.Fatal(err)
		}
		accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted)
		if accepted != nil && accepted.Reason == v1alpha1.ReasonAddressReserved {
			return
		}
		<-ticker.C
	}
	t.Error("a VIP that has become the address of a node is still accepted")
}

// BenchmarkMemory tells what VirtualServers cost in memory: caches, plans and reports.
func BenchmarkMemory(b *testing.B) {
	for _, n := range []int{2000, 10000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				var before, after goruntime.MemStats
				objects := bigCluster(n)
				goruntime.GC()
				goruntime.ReadMemStats(&before)
				_, api, shared := manage(b, objects...)
				await(b, shared, n, metav1.ConditionTrue)
				atRest(&after)
				b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc-uint64(api.Size()))/1e6, "MB")
			}
		})
	}
}

// atRest reads the memory when it does not become less any more.
func atRest(stats *goruntime.MemStats) {
	for before := uint64(0); ; before = stats.HeapAlloc {
		<-time.After(2 * time.Second)
		goruntime.GC()
		goruntime.ReadMemStats(stats)
		if before > 0 && stats.HeapAlloc > before-before/100 {
			return
		}
	}
}

// BenchmarkStatuses changes Ready of all VirtualServers, and compares how long it takes until
// each status says so with as many bare writes of the same statuses, so many at once.
func BenchmarkStatuses(b *testing.B) {
	for _, n := range []int{500, 2000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			director, api, shared := manage(b, bigCluster(n)...)
			await(b, shared, n, metav1.ConditionTrue)
			bare := bareWrites(b, api, shared)
			var reported, written time.Duration
			down := false
			for b.Loop() {
				// Each is written once a second at most.
				<-time.After(urgentEvery + 100*time.Millisecond)
				down = !down
				begun, before := time.Now(), api.Writes()
				director.turn(down)
				for api.Writes() < before+n {
					<-time.After(time.Millisecond)
				}
				reported += time.Since(begun)
				await(b, shared, n, map[bool]metav1.ConditionStatus{true: metav1.ConditionFalse, false: metav1.ConditionTrue}[down])
				begun = time.Now()
				bare()
				written += time.Since(begun)
			}
			b.ReportMetric(float64(reported.Milliseconds())/float64(b.N), "ms-reported")
			b.ReportMetric(float64(written.Milliseconds())/float64(b.N), "ms-written")
			b.ReportMetric(float64(reported)/float64(written), "ratio")
		})
	}
}

// bareWrites returns a function that applies to each VirtualServer the status that it has.
func bareWrites(b *testing.B, api *snapshottest.API, shared *Workloads) func() {
	unbound := api.Config()
	unbound.QPS = -1
	c, err := client.New(unbound, client.Options{Scheme: newClient(b).Scheme(), Mapper: api.Mapper()})
	if err != nil {
		b.Fatal(err)
	}
	r := &Reporter{Client: c}
	return func() {
		names := make(chan types.NamespacedName)
		var running sync.WaitGroup
		for range writesAtOnce {
			running.Go(func() {
				for name := range names {
					vs, err := shared.cluster.VirtualServer(b.Context(), name)
					if err == nil {
						apply, failed := conditions.ReporterApply(vs, vs.Status)
						err = r.apply(b.Context(), apply, failed, conditions.ReporterManager)
					}
					if err != nil {
						b.Error(err)
					}
				}
			})
		}
		for _, name := range shared.cluster.All() {
			names <- name
		}
		close(names)
		running.Wait()
	}
}
