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

// instantDirector applies every plan immediately. Its real servers are all up or all down.
type instantDirector struct {
	mu      sync.Mutex
	plans   map[netip.Addr]plan.Desired
	synced  int
	down    bool
	changed chan event.TypedGenericEvent[netstate.Key]
}

func (*instantDirector) Site() Site                    { return siteOfDefault() }
func (*instantDirector) Group(netip.Addr) int32        { return 0 }
func (*instantDirector) Active(int32) bool             { return true }
func (*instantDirector) Term(int32) (int64, time.Time) { return 1, time.Time{} }

func (p *instantDirector) Program(d plan.Desired) {
	p.mu.Lock()
	p.plans[d.Key.Addr] = d
	p.mu.Unlock()
	p.changed <- event.TypedGenericEvent[netstate.Key]{Object: d.Key}
}

func (p *instantDirector) Remove(key netstate.Key) {
	p.mu.Lock()
	delete(p.plans, key.Addr)
	p.mu.Unlock()
	p.changed <- event.TypedGenericEvent[netstate.Key]{Object: key}
}

func (p *instantDirector) Keys() []netstate.Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []netstate.Key
	for vip := range p.plans {
		all = append(all, netstate.Key{Addr: vip})
	}
	return all
}

func (p *instantDirector) Synced(string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.synced++
}

func (p *instantDirector) Plan(vip netip.Addr) (plan.Desired, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d, programmed := p.plans[vip]
	return d, programmed
}

func (p *instantDirector) Address(vip netip.Addr) conditions.Address {
	d, programmed := p.Plan(vip)
	address := conditions.Address{Programmed: programmed, State: d.State, Director: "lb-1"}
	if p.Report(health.Probe{}).Status == health.Down {
		address.State.Destinations = nil
	}
	return address
}

func (p *instantDirector) Report(health.Probe) health.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		return health.Report{Status: health.Down}
	}
	return health.Report{Status: health.Up}
}

// setDown takes all real servers down, or brings them up.
func (p *instantDirector) setDown(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	for _, key := range p.Keys() {
		p.changed <- event.TypedGenericEvent[netstate.Key]{Object: key}
	}
}

// startWithFakeAPI runs a Planner and a Reporter against an in-memory API with the objects.
func startWithFakeAPI(t testing.TB, objects ...client.Object) (*instantDirector, *snapshottest.API, *Shared) {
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
	shared, err := NewShared(mgr)
	if err != nil {
		t.Fatal(err)
	}
	p := &instantDirector{plans: map[netip.Addr]plan.Desired{}, changed: make(chan event.TypedGenericEvent[netstate.Key], 64)}
	sites := make(chan event.TypedGenericEvent[netstate.Key], 1)
	sites <- event.TypedGenericEvent[netstate.Key]{}
	for _, s := range []interface{ SetupWithManager(manager.Manager) error }{
		&Planner{Live: mgr.GetAPIReader(), Director: p, Shared: shared, SiteChanged: sites},
		&Reporter{Client: mgr.GetClient(), Director: p, Changed: p.changed, Shared: shared, Events: &events.FakeRecorder{}, Now: time.Now},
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

// countReady counts the cached VirtualServers whose Ready condition has a status.
func countReady(t testing.TB, shared *Shared, status metav1.ConditionStatus) (n int) {
	t.Helper()
	for _, name := range shared.cluster.Servers.Names(nil) {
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

// awaitReady polls until n VirtualServers have that status.
func awaitReady(t testing.TB, shared *Shared, n int, status metav1.ConditionStatus) {
	t.Helper()
	// The cost of a poll grows with n.
	ticker := time.NewTicker(20*time.Millisecond + time.Duration(n)*100*time.Microsecond)
	defer ticker.Stop()
	for end := time.Now().Add(2*time.Minute + time.Duration(n)*100*time.Millisecond); ; <-ticker.C {
		if got := countReady(t, shared, status); got == n {
			return
		} else if time.Now().After(end) {
			t.Fatalf("%d of %d are %s", got, n, status)
		}
	}
}

// wantWrites waits for the given number of writes, and fails if there are more.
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

func TestOneWritePerChange(t *testing.T) {
	const n = 40
	director, api, shared := startWithFakeAPI(t, bigCluster(n)...)
	awaitReady(t, shared, n, metav1.ConditionTrue)
	// The addresses and the rest of the status have different field managers, which do not wait for
	// each other.
	wantWrites(t, api, 2*n)
	director.setDown(true)
	awaitReady(t, shared, n, metav1.ConditionFalse)
	wantWrites(t, api, 3*n)
	// Objects that are added while the controllers run.
	added := snapshottest.Server("added", "10.2.9.9")
	added.Spec.RealServers[0].Address = "10.1.0.10"
	added.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: "TCP"}}
	api.Set(t, added)
	awaitReady(t, shared, n+1, metav1.ConditionFalse)
	api.Set(t, &corev1.Node{
		Name:   "new",
		Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.2.9.9"}}},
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

// BenchmarkMemory measures the memory that VirtualServers take in caches, plans and write states.
func BenchmarkMemory(b *testing.B) {
	for _, n := range []int{2000, 10000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				var before, after goruntime.MemStats
				objects := bigCluster(n)
				goruntime.GC()
				goruntime.ReadMemStats(&before)
				_, api, shared := startWithFakeAPI(b, objects...)
				awaitReady(b, shared, n, metav1.ConditionTrue)
				readSettledMemory(&after)
				b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc-uint64(api.Size()))/1e6, "MB")
			}
		})
	}
}

// readSettledMemory reads the statistics once the heap has stopped shrinking.
func readSettledMemory(stats *goruntime.MemStats) {
	for before := uint64(0); ; before = stats.HeapAlloc {
		<-time.After(2 * time.Second)
		goruntime.GC()
		goruntime.ReadMemStats(stats)
		if before > 0 && stats.HeapAlloc > before-before/100 {
			return
		}
	}
}

// BenchmarkStatuses flips Ready on all VirtualServers. It compares the time until all statuses are
// written with that of bare writes of the same statuses at the same concurrency.
func BenchmarkStatuses(b *testing.B) {
	for _, n := range []int{500, 2000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			director, api, shared := startWithFakeAPI(b, bigCluster(n)...)
			awaitReady(b, shared, n, metav1.ConditionTrue)
			bare := bareWrites(b, api, shared)
			var reported, written time.Duration
			down := false
			for b.Loop() {
				// Each status is written at most once a second.
				<-time.After(urgentInterval + 100*time.Millisecond)
				down = !down
				begun, before := time.Now(), api.Writes()
				director.setDown(down)
				for api.Writes() < before+n {
					<-time.After(time.Millisecond)
				}
				reported += time.Since(begun)
				awaitReady(b, shared, n, map[bool]metav1.ConditionStatus{true: metav1.ConditionFalse, false: metav1.ConditionTrue}[down])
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

// bareWrites returns a function that applies each VirtualServer's current status again.
func bareWrites(b *testing.B, api *snapshottest.API, shared *Shared) func() {
	unlimited := api.Config()
	unlimited.QPS = -1
	c, err := client.New(unlimited, client.Options{Scheme: newClient(b).Scheme(), Mapper: api.Mapper()})
	if err != nil {
		b.Fatal(err)
	}
	r := &Reporter{Client: c}
	return func() {
		names := make(chan types.NamespacedName)
		var running sync.WaitGroup
		for range maxConcurrentWrites {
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
		for _, name := range shared.cluster.Servers.Names(nil) {
			names <- name
		}
		close(names)
		running.Wait()
	}
}
