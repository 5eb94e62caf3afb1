package harness

import (
	"context"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
)

// concurrentWrites is enough to saturate an API server on two cores.
const concurrentWrites = 16

// WriteEach calls write concurrently for each number below count.
func WriteEach(ctx context.Context, count int, write func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentWrites)
	for i := range count {
		group.Go(func() error { return Retry(ctx, func(ctx context.Context) error { return write(ctx, i) }) })
	}
	return group.Wait()
}

// Retry repeats a request, which can fail while the API server is overloaded.
func Retry(ctx context.Context, request func(context.Context) error) error {
	return programs.Poll(ctx, 200*time.Millisecond, 2*time.Minute, request)
}

// VirtualServer returns an object for TCP port 80 with the scheduler wrr and no health check.
func VirtualServer(name string, vip netip.Addr, servers []netip.Addr) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{
		Namespace: metav1.NamespaceDefault, Name: name,
		Spec: v1alpha1.VirtualServerSpec{
			Addresses: []v1alpha1.IPAddress{v1alpha1.IPAddress(vip.String())},
			Ports:     []v1alpha1.Port{{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP}},
			Scheduler: v1alpha1.SchedulerWeightedRoundRobin,
		},
	}
	for _, server := range servers {
		vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{
			Address: v1alpha1.IPAddress(server.String()), Weight: new(int32(1)),
		})
	}
	return vs
}
