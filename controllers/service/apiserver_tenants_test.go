//go:build envtest

package service

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/features"
	featuretesting "k8s.io/client-go/features/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// testCluster is an API server with the namespaces shop and noisy, and directors that announce everything.
type testCluster struct {
	*apiserver.Server

	t *testing.T
}

func newTestCluster(t *testing.T) testCluster {
	t.Helper()
	log.SetLogger(logr.Discard())
	c := testCluster{apiserver.New(t), t}
	install(t, c.Client)
	directors, err := client.NewWithWatch(c.Config, client.Options{Scheme: c.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	go announce(t.Context(), directors)
	c.must(c.Client.Create(t.Context(), &corev1.Namespace{Name: "noisy"}))
	return c
}

func (c testCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c testCluster) create(name string, change ...func(*corev1.Service)) error {
	service := web(name, change...)
	service.UID, service.Spec.AllocateLoadBalancerNodePorts = "", new(false)
	return c.Client.Create(c.t.Context(), service)
}

// createMany creates Services in the namespace noisy.
func (c testCluster) createMany(n int, change func(i int) func(*corev1.Service)) {
	c.t.Helper()
	var group errgroup.Group
	group.SetLimit(8)
	for i := range n {
		group.Go(func() error { return c.create(fmt.Sprintf("noisy/web-%d", i), change(i)) })
	}
	c.must(group.Wait())
}

func (c testCluster) patch(object client.Object, patch string) {
	c.t.Helper()
	c.must(c.Client.Patch(c.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}

// await waits until a Service's condition has a reason, and its status has the addresses, if any
// are given.
func (c testCluster) await(name, reason string, addrs ...string) {
	c.t.Helper()
	var service corev1.Service
	// The timeout is shorter than waitingInterval, so a missing wake-up fails the test.
	err := wait.PollUntilContextTimeout(c.t.Context(), 50*time.Millisecond, 50*time.Second, true, func(ctx context.Context) (bool, error) {
		service = corev1.Service{}
		err := c.Client.Get(ctx, keyOf(name), &service)
		condition := meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionAddressReady)
		return condition != nil && condition.Reason == reason && (len(addrs) == 0 || formatList(ingress(&service)) == strings.Join(addrs, ",")), err
	})
	if err != nil {
		c.t.Fatalf("%s has the status %.500s, want %s %v: %v", name, service.Status.String(), reason, addrs, err)
	}
}

// TestEventsWakeWaitingServices follows Services through changes that reach the controller only by its watches.
func TestEventsWakeWaitingServices(t *testing.T) {
	c := newTestCluster(t)
	request := func(name, addr string) {
		c.patch(web(name), fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}}`, v1alpha1.AnnotationAddresses, addr))
	}
	c.must(c.create("any"))
	c.must(c.create("pinned", pinned("198.18.0.1")))
	c.must(c.create("noisy/pinned", pinned("198.18.0.2"), manyPorts(1024)))
	apiserver.Run(t, newManager(t, c.Server))
	c.await("any", v1alpha1.ReasonAnnounced, "198.18.0.3")
	c.await("pinned", v1alpha1.ReasonAnnounced, "198.18.0.1")
	c.await("noisy/pinned", v1alpha1.ReasonAnnounced, "198.18.0.2")

	request("pinned", "198.18.0.2")
	c.await("pinned", "AddressInUse", "198.18.0.1")
	request("noisy/pinned", "198.18.0.1")
	c.await("pinned", v1alpha1.ReasonAnnounced, "198.18.0.2")
	c.await("noisy/pinned", v1alpha1.ReasonAnnounced, "198.18.0.1")

	c.must(c.Client.Delete(t.Context(), web("pinned")))
	c.must(c.create("noisy/next", pinned("198.18.0.2")))
	c.await("noisy/next", "AddressInUse")
	c.must(c.Client.Delete(t.Context(), &v1alpha1.AddressClaim{Name: "198.18.0.2"}))
	c.await("noisy/next", v1alpha1.ReasonAnnounced, "198.18.0.2")

	c.must(c.create("outside", pinned("198.19.0.1")))
	c.await("outside", "AddressNotAllowed")
	c.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec": {"allow": [
		{"name": "office", "services": "Automatic", "addresses": ["198.18.0.0/15"]}]}}`)
	c.await("outside", v1alpha1.ReasonAnnounced, "198.19.0.1")

	// The cache drops what users add to a Service's VirtualServer. An update must keep it.
	vs := &v1alpha1.VirtualServer{Namespace: "shop", Name: "any-198-18-0-3"}
	c.patch(vs, `{"metadata": {"annotations": {"team": "a"}}, "spec": {"healthChecks": [{"name": "tcp", "type": "TCP"}]}}`)
	c.patch(web("any"), fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}, "spec": {"loadBalancerSourceRanges": ["10.0.0.0/8"]}}`,
		v1alpha1.AnnotationAddresses, strings.Repeat("x,", 60000)))
	c.await("any", reasonTooLong, "198.18.0.3")
	var updated v1alpha1.VirtualServer
	c.must(c.Client.Get(t.Context(), client.ObjectKeyFromObject(vs), &updated))
	if updated.Annotations["team"] != "a" || len(updated.Spec.HealthChecks) != 1 || len(updated.Spec.SourceRanges) != 1 || len(updated.Spec.Ports) != 1 {
		t.Errorf("the VirtualServer has the annotations %v and the spec %+v", updated.Annotations, updated.Spec)
	}
}

// The manager starts on more annotations than its memory limit holds, with each of the two ways in
// which informers get their first list.
func TestTenantNeitherStarvesNorExhaustsManager(t *testing.T) {
	const services, memoryLimit = 1100, 256 << 20
	c := newTestCluster(t)
	large := strings.Repeat("x,", 125_000)
	c.createMany(services, func(i int) func(*corev1.Service) {
		return annotated([]string{v1alpha1.AnnotationAddresses, "example.com/notes", "kube-vip.io/egress"}[i%3], large)
	})
	for _, streaming := range []bool{false, true} {
		t.Run(fmt.Sprintf("streaming=%t", streaming), func(t *testing.T) {
			featuretesting.SetFeatureDuringTest(t, features.WatchListClient, streaming)
			c := testCluster{c.Server, t}
			victim := fmt.Sprintf("streaming-%t", streaming)
			c.must(c.create(victim))
			peak := watchHeap(t)
			mgr := newManager(t, c.Server)
			apiserver.Run(t, mgr)
			if err := wait.PollUntilContextCancel(t.Context(), 100*time.Millisecond, true, func(ctx context.Context) (bool, error) {
				return mgr.GetClient().Get(ctx, keyOf(victim), &corev1.Service{}) == nil, nil
			}); err != nil {
				t.Fatal(err)
			}
			c.await(victim, v1alpha1.ReasonAnnounced)
			var all v1alpha1.AddressClaimList
			c.must(c.Client.List(t.Context(), &all))
			if len(all.Items) > services/6 {
				t.Errorf("%d Services got an address before the only one of another namespace", len(all.Items))
			}
			// The garbage collector needs twice the live heap.
			if bytes := peak(); bytes > memoryLimit/2 {
				t.Errorf("the live heap reached %d MiB", bytes>>20)
			} else {
				t.Logf("the live heap reached %d MiB, and %d addresses were assigned", bytes>>20, len(all.Items))
			}
		})
	}
}

// watchHeap samples the live heap until the returned function is called, which returns the largest sample.
func watchHeap(t *testing.T) func() uint64 {
	t.Helper()
	runtime.GC()
	ctx, stop := context.WithCancel(t.Context())
	peak := make(chan uint64, 1)
	go func() {
		var sizes []uint64
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		wait.UntilWithContext(ctx, func(context.Context) {
			metrics.Read(sample)
			sizes = append(sizes, sample[0].Value.Uint64())
		}, 10*time.Millisecond)
		peak <- slices.Max(sizes)
	}()
	return func() uint64 {
		runtime.GC()
		stop()
		return <-peak
	}
}
