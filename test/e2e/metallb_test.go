//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// migratesFromMetalLB lets MetalLB announce 20 Services, and follows the migration guide while
// clients connect to all of them. Each must keep its address. Loss is compared with the node ports
// of the same pods.
func migratesFromMetalLB(t *testing.T, s *suite) {
	const services, addresses = 20, "192.168.11.230-192.168.11.249"
	s.awaitPair(t)
	guide := s.newReader(t, "guides/from-metallb.md")
	guide.skipUntil(t, "## 2. Remove MetalLB")
	metallb, err := deploy.NewMetalLB(t.Context(), s.lab, guide.dir, os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := metallb.Kubectl(context.Background(), "", "delete", "--ignore-not-found", "-f", metallb.Manifest); err != nil {
			t.Error(err)
		}
		if err := s.deployment.Install(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := metallb.Install(t.Context(), addresses); err != nil {
		t.Fatal(err)
	}
	before := map[string]string{}
	var all []*corev1.Service
	for i := range services {
		service := &corev1.Service{Namespace: "default", Name: fmt.Sprintf("moves-%d", i), Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": routedName(director2)},
			Ports: []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromInt32(80)}},
		}}
		if err := s.api.Create(t.Context(), service); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.api.Delete(context.Background(), service) })
		all = append(all, service)
	}
	for _, service := range all {
		await(t, 3*time.Minute, func() string {
			if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(service), service); err != nil {
				return err.Error()
			}
			if len(service.Status.LoadBalancer.Ingress) == 0 {
				return "MetalLB has not assigned an address to " + service.Name
			}
			return ""
		})
		before[service.Name] = service.Status.LoadBalancer.Ingress[0].IP
		s.awaitVIP(t, before[service.Name])
	}
	vips := slices.Sorted(maps.Values(before))
	// MetalLB announces from any node, so each of them is part of the control.
	nodePorts := s.nodePorts(t, routedName(director2), director1, director2, worker)
	check := s.watchMigration(t, "while the operator is installed", vips, nodePorts, installInterval)
	if err := s.deployment.Install(t.Context(), "range="+addresses); err != nil {
		t.Fatal(err)
	}
	s.awaitClaims(t, vips)
	check()

	check = s.watchMigration(t, "while MetalLB is deleted", vips, nodePorts, migrationInterval)
	guide.followUntil(t, "Check the Service")
	for _, service := range all {
		if now := s.awaitAddress(t, service); now != before[service.Name] {
			t.Errorf("the address of %s changed from %s to %s", service.Name, before[service.Name], now)
		}
	}
	for _, vip := range before {
		s.awaitVIP(t, vip)
	}
	check()
}

// The intervals between requests to each VIP. An emulated node that runs two load balancers cannot
// start pods at one request per second and VIP.
const installInterval, migrationInterval = 4 * time.Second, time.Second

// awaitClaims waits until the manager has created an AddressClaim for each address.
func (s *suite) awaitClaims(t *testing.T, vips []string) {
	t.Helper()
	for _, vip := range vips {
		await(t, 2*time.Minute, func() string {
			if err := s.api.Get(t.Context(), client.ObjectKey{Name: vip}, &v1alpha1.AddressClaim{}); err != nil {
				return err.Error()
			}
			return ""
		})
	}
}

// watchMigration sends requests to each VIP at the given interval, and to the node ports as a
// control. The returned function stops them, logs each VIP's gap, and fails the test if the VIPs
// lost too much while the node ports answered.
func (s *suite) watchMigration(t *testing.T, when string, vips, nodePorts []string, interval time.Duration) (check func()) {
	t.Helper()
	var addresses []string
	for _, vip := range vips {
		addresses = append(addresses, httpAddress(vip))
	}
	timeout := interval * 9 / 10
	compare := s.startControl(t, nodePorts, time.Second)
	stop := s.record(t, addresses, interval, timeout)
	return func() {
		t.Helper()
		results := stop()
		for i, vip := range vips {
			sum := load.Summarize(results[i])
			t.Logf("%s, %s: the gap is %s; %d of %d requests failed", when, vip, sum.Outage.Round(time.Second), sum.Failed, sum.Requests)
		}
		// Directors announce an address within 10 s after another host has given it up.
		compare(when, load.Limits{Late: timeout, Share: 0.02, Gap: 10 * time.Second}, results)
	}
}

// awaitVIP waits until a VIP answers on port 80.
func (s *suite) awaitVIP(t *testing.T, vip string) {
	t.Helper()
	s.awaitAnswer(t, httpAddress(vip))
}

// awaitAnswer waits until a host:port address answers.
func (s *suite) awaitAnswer(t *testing.T, address string) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		requester := &load.SerialClient{Address: address, Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}
		if sum := requester.Send(t.Context(), 1); sum.Failed > 0 {
			return fmt.Sprintf("%s does not answer: %v", address, sum.Errors)
		}
		return ""
	})
}
