//go:build rig

package native

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/discovery"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

const (
	burstServices = 500
	// burstNamespace has no other Service of type LoadBalancer.
	burstNamespace = metav1.NamespaceDefault
	burstTimeout   = 10 * time.Minute
	// burstTail covers the conditions and events that follow the last address.
	burstTail = 5 * time.Second
)

var burstSizes = flag.String("burst-sizes", "30,300", "ascending numbers of nodes for TestBenchBurst")

// burstBench fills one column of the table for each size and load balancer.
type burstBench struct {
	*cluster

	table *table
}

func TestBenchBurst(t *testing.T) {
	rigtest.Long(t)
	b := burstBench{cluster: newCluster(t), table: newTable(fmt.Sprint(burstServices, " new Services"))}
	defer b.table.publish(t, "burst", "bench-burst")
	texts := strings.Split(*burstSizes, ",")
	for i, text := range texts {
		size, err := strconv.Atoi(text)
		rigtest.Must(t, err)
		b.grow(t, size)
		for _, v := range versions() {
			b.operator(t, v)
			if v != current || i < len(texts)-1 {
				b.awaitVIPs(t, b.size) // This takes over a minute. The next directors would not check an address that remains.
			}
			b.stop(t)
		}
		b.metalLB(t)
	}
}

// operator measures one version, and leaves its directors and its agent running.
func (b *burstBench) operator(t *testing.T, v version) {
	for _, node := range append([]*rigtest.Node{b.worker}, b.Directors...) {
		v.install(node)
	}
	b.startPrograms(t)
	b.awaitVIPs(t, b.size)
	time.Sleep(restWarmUp)
	b.burst(t, v.column(t), map[string]*process{"manager or controller": b.manager, "active director": b.active})
	b.awaitVIPs(t, b.size+burstServices)
	if b.Holder(t, 0) != b.activeNode {
		t.Error("the Lease has moved")
	}
	b.manager.daemon.Kill(t) // It would reserve the addresses of the deleted Services.
	b.deleteBurst(t)
}

func (b *burstBench) metalLB(t *testing.T) {
	controller, stop := b.startMetalLB(t)
	b.burst(t, "MetalLB", map[string]*process{"manager or controller": controller})
	stop()
	b.deleteBurst(t)
}

// awaitVIPs waits until each director has a number of VIPs.
func (b *burstBench) awaitVIPs(t *testing.T, want int) {
	t.Helper()
	for _, node := range b.Directors {
		rigtest.Eventually(t, burstTimeout/2, func() error {
			if got := strings.Count(rigtest.Sh(t, node.Name, "ip -o address show to "+simulation.VIPRange), "\n"); got != want {
				return fmt.Errorf("%s has %d VIPs, want %d", node, got, want)
			}
			return nil
		})
	}
}

// burst creates the Services, and measures until each has its own address. The processes are keyed by their role.
func (b *burstBench) burst(t *testing.T, balancer string, processes map[string]*process) {
	column := fmt.Sprintf("%d nodes, %s", b.size, balancer)
	ctx, cancel := context.WithTimeout(t.Context(), burstTimeout)
	defer cancel()
	assigned := watchAddresses(ctx, t)
	before := readAPIUsage(t)
	used := measure(t, fmt.Sprint(b.size, " burst ", balancer), slices.Collect(maps.Values(processes)), func() {
		began := time.Now()
		b.createBurst(t)
		b.table.set("All are created, s", column, "%.1f", time.Since(began).Seconds())
		times := awaitAddresses(ctx, t, assigned)
		b.table.set("The first has an address, s", column, "%.1f", times[0].Sub(began).Seconds())
		b.table.set("Half have an address, s", column, "%.1f", times[burstServices/2-1].Sub(began).Seconds())
		b.table.set("All have an address, s", column, "%.1f", times[burstServices-1].Sub(began).Seconds())
		time.Sleep(burstTail)
	}).per(burstServices)
	after := readAPIUsage(t)
	for _, role := range slices.Backward(slices.Sorted(maps.Keys(processes))) {
		b.table.set("Per Service: CPU of the "+role+", ms", column, "%.1f", used[processes[role]].cpuMillis)
	}
	b.table.set("Per Service: CPU of the API server, ms", column, "%.1f", (after.cpuMillis-before.cpuMillis)/burstServices)
	total := 0.0
	for _, kind := range slices.Sorted(maps.Keys(after.requests)) {
		each := (after.requests[kind] - before.requests[kind]) / burstServices
		total += each
		if each >= 0.05 {
			t.Logf("%s: %.2f × %s", column, each, kind)
		}
	}
	b.table.set("Per Service: API requests, with its creation", column, "%.1f", total)
}

func (b *burstBench) createBurst(t *testing.T) {
	var writes errgroup.Group
	writes.SetLimit(8)
	for i := range burstServices {
		service := &corev1.Service{Namespace: burstNamespace, Name: fmt.Sprint("burst-", i)}
		service.Spec = corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, AllocateLoadBalancerNodePorts: new(false),
			Selector: map[string]string{"app": "later"}, Ports: []corev1.ServicePort{{Port: 80}},
		}
		writes.Go(func() error { return b.API.Create(t.Context(), service) })
	}
	rigtest.Must(t, writes.Wait())
}

func (b *burstBench) deleteBurst(t *testing.T) {
	rigtest.Must(t, b.API.DeleteAllOf(t.Context(), &v1alpha1.VirtualServer{}, client.InNamespace(burstNamespace)))
	var writes errgroup.Group
	writes.SetLimit(8)
	writes.Go(func() error {
		return b.API.DeleteAllOf(t.Context(), &corev1.Service{}, client.InNamespace(burstNamespace))
	})
	var claims v1alpha1.AddressClaimList
	rigtest.Must(t, b.API.List(t.Context(), &claims))
	for _, claim := range claims.Items {
		if slices.ContainsFunc(claim.Spec.Holders, func(h v1alpha1.AddressHolder) bool { return h.Namespace == burstNamespace }) {
			writes.Go(func() error { return b.API.Delete(t.Context(), &claim) })
		}
	}
	rigtest.Must(t, writes.Wait())
}

// assignment is the first address in the status of a Service.
type assignment struct {
	address string
	at      time.Time
}

// watchAddresses delivers one assignment for each Service in burstNamespace, until ctx ends.
func watchAddresses(ctx context.Context, t *testing.T) <-chan assignment {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", network.Kubeconfig("admin"))
	rigtest.Must(t, err)
	services, err := cache.New(config, cache.Options{DefaultNamespaces: map[string]cache.Config{burstNamespace: {}}})
	rigtest.Must(t, err)
	informer, err := services.GetInformer(ctx, &corev1.Service{})
	rigtest.Must(t, err)
	assigned, seen := make(chan assignment, burstServices), sets.New[string]()
	changed := func(object any) {
		if service, ok := object.(*corev1.Service); ok && len(service.Status.LoadBalancer.Ingress) > 0 && !seen.Has(service.Name) {
			seen.Insert(service.Name)
			assigned <- assignment{service.Status.LoadBalancer.Ingress[0].IP, time.Now()}
		}
	}
	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{AddFunc: changed, UpdateFunc: func(_, object any) { changed(object) }})
	rigtest.Must(t, err)
	go func() { _ = services.Start(ctx) }() // The next call notices a failure.
	if !services.WaitForCacheSync(ctx) {
		t.Fatal("the Services cannot be watched")
	}
	return assigned
}

// awaitAddresses returns the times of all assignments, in order.
func awaitAddresses(ctx context.Context, t *testing.T, assigned <-chan assignment) (times []time.Time) {
	t.Helper()
	taken := sets.New[string]()
	for len(times) < burstServices {
		select {
		case next := <-assigned:
			if taken.Has(next.address) {
				t.Fatalf("two Services have the address %s", next.address)
			}
			taken.Insert(next.address)
			times = append(times, next.at)
		case <-ctx.Done():
			t.Fatalf("only %d Services have an address after %s", len(times), burstTimeout)
		}
	}
	return times
}

// apiUsage is what the API server has done since its start.
type apiUsage struct {
	cpuMillis float64
	// requests are keyed by verb, resource and status code. They omit the IPAddresses that the API server creates for cluster IPs.
	requests map[string]float64
}

var requestSeries = regexp.MustCompile(`\napiserver_request_total\{code="(\d+)".*,resource="(\w+)".*,subresource="(\w*)",verb="(\w+)".*\} (\S+)`)

func readAPIUsage(t *testing.T) apiUsage {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", network.Kubeconfig("admin"))
	rigtest.Must(t, err)
	server, err := discovery.NewDiscoveryClientForConfig(config)
	rigtest.Must(t, err)
	text, err := server.RESTClient().Get().AbsPath("/metrics").DoRaw(t.Context())
	rigtest.Must(t, err)
	usage := apiUsage{cpuMillis: 1000 * sum(t, string(text), `\nprocess_cpu_seconds_total (\S+)`), requests: map[string]float64{}}
	for _, match := range requestSeries.FindAllStringSubmatch(string(text), -1) {
		code, resource, subresource, verb := match[1], match[2], match[3], match[4]
		count, err := strconv.ParseFloat(match[5], 64)
		rigtest.Must(t, err)
		if resource != "ipaddresses" {
			usage.requests[fmt.Sprintf("%s %s/%s: %s", verb, resource, subresource, code)] += count
		}
	}
	return usage
}
