//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// nodeAddresses are the nodes' addresses on the clients' network.
var nodeAddresses = map[string]string{director1: "192.168.11.21", director2: "192.168.11.22", worker: "192.168.11.31"}

// controlInterval is the time between two control requests to one node port.
const controlInterval = 500 * time.Millisecond

// podLimits bounds what a VIP may lose while node ports answer. The limits are not zero because the
// control only samples: it can miss a short stall of a single pod.
var podLimits = load.Limits{Late: load.Timeout, Share: 0.01, Gap: 3 * time.Second}

// nodePorts creates a NodePort Service for a Deployment until the test ends, and returns its
// address on each of the nodes.
func (s *suite) nodePorts(t *testing.T, app string, nodes ...string) []string {
	t.Helper()
	service := &corev1.Service{
		Namespace: "default", GenerateName: "control-",
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeNodePort, Selector: map[string]string{"app": app}, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.api.Delete(context.Background(), service) })
	return s.awaitNodePorts(t, service, nodes...)
}

// awaitNodePorts waits until a Service's first node port answers on each of the nodes, and
// returns these addresses.
func (s *suite) awaitNodePorts(t *testing.T, service *corev1.Service, nodes ...string) []string {
	t.Helper()
	var addresses []string
	for _, node := range nodes {
		address := fmt.Sprintf("%s:%d", nodeAddresses[node], service.Spec.Ports[0].NodePort)
		s.awaitAnswer(t, address)
		addresses = append(addresses, address)
	}
	return addresses
}

// record sends a request to each address at the given interval. Stop waits for the outstanding
// requests and returns the results of each address.
func (s *suite) record(t *testing.T, addresses []string, interval, timeout time.Duration) (stop func() [][]load.Result) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	begin := time.Now()
	var recorders []*load.Recorder
	var waits []func()
	stop = func() [][]load.Result {
		cancel()
		var results [][]load.Result
		for i, recorder := range recorders {
			waits[i]()
			results = append(results, recorder.Results(begin, time.Now()))
		}
		return results
	}
	t.Cleanup(func() { stop() })
	for _, address := range addresses {
		recorder, wait := load.Start(ctx, load.Options{Address: address, Network: "tcp", Interval: interval, Timeout: timeout, Dial: s.lab.Dial(cluster.Client)})
		recorders, waits = append(recorders, recorder), append(waits, wait)
		sleep(t, interval/time.Duration(len(addresses))) // Spread the requests over the interval.
	}
	return stop
}

// startControl sends requests to node ports. The returned function stops them, and fails the
// test if the given results of VIPs are worse than the node ports' by more than the limits.
func (s *suite) startControl(t *testing.T, nodePorts []string, interval time.Duration) (compare func(what string, limits load.Limits, vips [][]load.Result)) {
	t.Helper()
	stop := s.record(t, nodePorts, interval, slowResponse)
	return func(what string, limits load.Limits, vips [][]load.Result) {
		t.Helper()
		control := load.Control{Interval: interval}
		for i, results := range stop() {
			sum := load.Summarize(results)
			t.Logf("%s, node port %s: %d of %d requests failed %v", what, nodePorts[i], sum.Failed, sum.Requests, sum.Errors)
			control.Results = append(control.Results, results...)
		}
		comparison, err := load.Compare(control, limits, vips...)
		t.Logf("%s: %s", what, comparison)
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// wantAsGoodAsNodePorts runs an event while a client opens rate connections a second to an address.
// No request may fail, and requests may be late only while the node ports are too.
func (s *suite) wantAsGoodAsNodePorts(t *testing.T, address string, rate int, nodePorts []string, event func()) {
	t.Helper()
	compare := s.startControl(t, nodePorts, controlInterval)
	stop := s.record(t, []string{address}, time.Second/time.Duration(rate), slowResponse)
	pause(t, 2*time.Second)
	event()
	pause(t, 3*time.Second)
	results := stop()
	if sum := load.Summarize(results[0]); sum.Failed > 0 {
		t.Errorf("%d of %d requests to %s failed, want none: %v", sum.Failed, sum.Requests, address, sum.Errors)
	}
	compare(address, podLimits, results)
}
