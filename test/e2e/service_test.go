//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// netcatGet is a shell command that sends an HTTP request. The caller appends the address and the
// port.
const netcatGet = `printf "GET / HTTP/1.0\r\n\r\n" | nc -w 10 `

// rangeWithHost starts with the address of an existing host, like a range that overlaps a DHCP
// pool.
const rangeWithHost = "{" + rs2 + ",192.168.11.230-231}"

// allocatesServiceAddress configures a range on a cluster without director nodes. A Service must
// get an address automatically, keep it when the range changes, and get it back when it is
// recreated.
func allocatesServiceAddress(t *testing.T, s *suite) {
	for _, node := range []string{director1, director2} {
		s.setDirectorLabel(t, node, nil)
	}
	t.Cleanup(func() {
		s.setDirectorLabel(t, worker, nil)
		for _, node := range []string{director1, director2} {
			s.setDirectorLabel(t, node, new("true"))
		}
	})
	if err := s.deployment.Install(t.Context(), "range="+rangeWithHost, "services.directors=1", throughDirectors); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.deployment.Install(context.Background()); err != nil {
			t.Error(err)
		}
	})
	newService := func() *corev1.Service {
		return &corev1.Service{
			Namespace: "default", Name: "shop",
			Spec: corev1.ServiceSpec{
				Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": routedName(director2)},
				Ports: []corev1.ServicePort{{Name: "http", Port: 8080, TargetPort: intstr.FromInt32(80)}},
			},
		}
	}
	service := newService()
	begin := time.Now()
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.api.Delete(context.Background(), service) })
	vip := s.awaitAddress(t, service)
	t.Logf("the Service has %s after %s", vip, time.Since(begin).Round(100*time.Millisecond))
	if vip != "192.168.11.230" {
		t.Errorf("the Service has %s, want the first unused address of the range", vip)
	}
	s.wantServiceAnswers(t, vip, routedName(director2))
	s.restrictsSourceRanges(t, service, vip)
	s.preservesPodSourceIP(t, service, vip)
	s.leavesToProxy(t)
	s.installsChart(t)

	if err := s.deployment.Install(t.Context(), "range=192.168.11.250", "services.directors=1", throughDirectors); err != nil {
		t.Fatal(err)
	}
	// helm test needs the new range, because the deleted Services have reserved the rest of the old one.
	if err := s.deployment.Helm(t.Context(), "test", deploy.Release, "--namespace", deploy.Namespace, "--logs"); err != nil {
		t.Error(err)
	}
	s.wantServiceAnswers(t, vip, routedName(director2))
	if err := s.deployment.Install(t.Context(), "range="+rangeWithHost, "services.directors=1", throughDirectors); err != nil {
		t.Fatal(err)
	}
	if err := s.api.Delete(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	service = newService()
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	if again := s.awaitAddress(t, service); again != vip {
		t.Errorf("the recreated Service has %s, want %s again", again, vip)
	}
	s.wantServiceAnswers(t, vip, routedName(director2))
}

// preservesPodSourceIP sets externalTrafficPolicy Local, and expects the Service's pods to see the
// addresses of client pods on every node. External clients must still be answered, even through a
// director without such a pod.
func (s *suite) preservesPodSourceIP(t *testing.T, service *corev1.Service, vip string) {
	t.Helper()
	before := service.DeepCopy()
	service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	if err := s.api.Patch(t.Context(), service, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	request := `printf "GET /client HTTP/1.0\r\n\r\n" | nsenter -t $(pidof responder | cut -d" " -f1) -n nc -w 10 ` + vip + " 8080"
	for node := range routedReplicas() {
		await(t, 2*time.Minute, func() string {
			if seen, err := s.lab.Output(t.Context(), node, "sh", "-c", request); !strings.Contains(seen, "\n10.244.") {
				return fmt.Sprintf("a pod on %s is seen as %q (%v), want its own address", node, seen, err)
			}
			return ""
		})
	}
	s.wantServiceAnswers(t, vip, routedName(director2))
}

// leavesToIPVSProxy is leavesToProxy with kube-proxy in ipvs mode on the director nodes, where
// kube-proxy and the director write the same IPVS service.
func leavesToIPVSProxy(t *testing.T, s *suite) {
	s.awaitPair(t)
	if err := s.deployment.Install(t.Context(), "range=192.168.11.230-231"); err != nil {
		t.Fatal(err)
	}
	restart := func(mode string) error {
		return errors.Join(s.lab.RestartProxy(context.Background(), director1, mode), s.lab.RestartProxy(context.Background(), director2, mode))
	}
	t.Cleanup(func() {
		if err := errors.Join(restart(cluster.ProxyIPTables), s.deployment.Install(context.Background())); err != nil {
			t.Error(err)
		}
	})
	if err := restart(cluster.ProxyIPVS); err != nil {
		t.Fatal(err)
	}
	s.awaitMarks(t, true)
	s.leavesToProxy(t, func(service *corev1.Service, vip string) {
		// Both resync IPVS every 30 s.
		nodePorts := s.awaitNodePorts(t, service, s.holder(t))
		s.wantAsGoodAsNodePorts(t, vip+":8080", 5, nodePorts, func() { pause(t, 30*time.Second) })
		if table := s.run(t, s.holder(t), "ipvsadm", "-Ln", "-t", vip+":8080"); !strings.Contains(table, "Masq") {
			t.Errorf("the active director has no destination of kube-proxy:\n%s", table)
		}
	})
}

// leavesToProxy creates a Service whose endpoint is an external host without the VIP. Directors
// only announce the address, and kube-proxy on their node forwards it. Every client must be
// answered.
func (s *suite) leavesToProxy(t *testing.T, more ...func(service *corev1.Service, vip string)) {
	t.Helper()
	service := &corev1.Service{
		Namespace: "default", Name: "outside",
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 8080, TargetPort: intstr.FromInt32(80)}}},
	}
	slice := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: "outside", Labels: map[string]string{discoveryv1.LabelServiceName: "outside"},
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{rs1}}},
		Ports: []discoveryv1.EndpointPort{{Name: new(""), Port: new(int32(80)), Protocol: new(corev1.ProtocolTCP)}},
	}
	for _, object := range []client.Object{slice, service} {
		if err := s.api.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.api.Delete(context.Background(), object) }()
	}
	vip := s.awaitAddress(t, service)
	for _, node := range []string{director1, director2, worker} {
		await(t, time.Minute, func() string { // Each kube-proxy learns of the address separately.
			if output, err := s.lab.Output(t.Context(), node, "sh", "-c", netcatGet+vip+" 8080"); err != nil {
				return fmt.Sprintf("%s got no answer from %s: %v, %q", node, vip, err, output)
			}
			return ""
		})
	}
	s.wantServiceAnswers(t, vip, cluster.RS1)
	for _, check := range more {
		check(service, vip)
	}
}

// installsChart installs the chart that helm create generates, on which most charts are based. Helm
// waits for the Service's address, and external clients must be answered there.
func (s *suite) installsChart(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	repository, tag, err := s.deployment.Nginx(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	chart := filepath.Join(dir, "store")
	if err := s.deployment.Helm(t.Context(), "create", chart); err != nil {
		t.Fatal(err)
	}
	if err := s.deployment.Helm(t.Context(), "install", "store", chart, "--wait", "--timeout", "5m",
		"--set", "service.type=LoadBalancer,image.repository="+repository+",image.tag="+tag); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.deployment.Helm(context.Background(), "uninstall", "store", "--wait"); err != nil {
			t.Error(err)
		}
	}()
	var service corev1.Service
	if err := s.api.Get(t.Context(), client.ObjectKey{Namespace: "default", Name: "store"}, &service); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	s.awaitVIP(t, service.Status.LoadBalancer.Ingress[0].IP)
	t.Logf("the chart's Service answered %s after helm returned", time.Since(began).Round(time.Millisecond))
	for _, host := range []string{cluster.Client, cluster.Far} {
		requester := &load.SerialClient{Address: service.Status.LoadBalancer.Ingress[0].IP + ":80", Network: "tcp", Dial: s.lab.Dial(host), Timeout: slowResponse}
		if sum := requester.Send(t.Context(), 5); sum.PerServer[deploy.NginxAnswer] != 5 {
			t.Errorf("5 requests from %s to the chart's Service: %v, %v", host, sum.PerServer, sum.Errors)
		}
	}
}

// restrictsSourceRanges limits a Service to clients on the directors' network, and then lifts the
// limit.
func (s *suite) restrictsSourceRanges(t *testing.T, service *corev1.Service, vip string) {
	t.Helper()
	for _, ranges := range [][]string{{"192.168.11.0/24"}, nil} {
		before := service.DeepCopy()
		service.Spec.LoadBalancerSourceRanges = ranges
		if err := s.api.Patch(t.Context(), service, client.MergeFrom(before)); err != nil {
			t.Fatal(err)
		}
		await(t, time.Minute, func() string {
			far := &load.SerialClient{Address: vip + ":8080", Network: "tcp", Dial: s.lab.Dial(cluster.Far), Timeout: 5 * time.Second}
			if answered := far.Send(t.Context(), 1).Failed == 0; answered != (ranges == nil) {
				return fmt.Sprintf("with source ranges %v, the client behind the router is answered: %t", ranges, answered)
			}
			return ""
		})
		near := &load.SerialClient{Address: vip + ":8080", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}
		if sum := near.Send(t.Context(), 5); sum.Failed > 0 {
			t.Errorf("with source ranges %v, the local client is refused: %v", ranges, sum.Errors)
		}
	}
}

// awaitAddress waits until a Service has an address, and returns it.
func (s *suite) awaitAddress(t *testing.T, service *corev1.Service) string {
	t.Helper()
	await(t, 3*time.Minute, func() string {
		if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(service), service); err != nil {
			return err.Error()
		}
		if meta.IsStatusConditionTrue(service.Status.Conditions, v1alpha1.ConditionAddressReady) {
			return ""
		}
		return fmt.Sprintf("Service %s has no address: %+v", service.Name, service.Status)
	})
	return service.Status.LoadBalancer.Ingress[0].IP
}

// wantServiceAnswers sends requests from both sides of the router and from each node. The nodes
// must reach the given server.
func (s *suite) wantServiceAnswers(t *testing.T, vip, server string) {
	t.Helper()
	// A Service gets its address once that is announced, even if it has no pods yet.
	s.awaitAnswer(t, vip+":8080")
	for _, host := range []string{cluster.Client, cluster.Far} {
		requester := &load.SerialClient{Address: vip + ":8080", Network: "tcp", Dial: s.lab.Dial(host), Timeout: slowResponse}
		if sum := requester.Send(t.Context(), 20); sum.Failed > 0 || sum.Requests == 0 {
			t.Errorf("%d of %d requests from %s to %s failed: %v", sum.Failed, sum.Requests, host, vip, sum.Errors)
		}
	}
	for _, node := range []string{director1, director2, worker} {
		if got := s.run(t, node, "sh", "-c", netcatGet+vip+" 8080"); !strings.Contains(got, server) {
			t.Errorf("%s got %q from %s, want %s", node, got, vip, server)
		}
	}
}
