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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// movesFromMetalLB has MetalLB serve 20 Services, and follows docs/metallb.md while clients connect to all.
// Each keeps its address. Loss is bounded against the same pods' node ports.
func movesFromMetalLB(t *testing.T, s *suite) {
	const services, addresses = 20, "192.168.11.230-192.168.11.249"
	s.awaitPair(t)
	metallb, err := deploy.NewMetalLB(t.Context(), s.lab, t.TempDir(), os.Stdout)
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
		service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprintf("moves-%d", i)}, Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": routedName(spare)},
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
				return "MetalLB gives " + service.Name + " no address"
			}
			return ""
		})
		before[service.Name] = service.Status.LoadBalancer.Ingress[0].IP
		s.answers(t, before[service.Name])
	}
	vips := slices.Sorted(maps.Values(before))
	// MetalLB announces from any node, so each of them is part of the control.
	nodePorts := s.nodePorts(t, routedName(spare), lone, spare, other)
	check := s.watchMove(t, "while the operator is installed", vips, nodePorts, installEvery)
	if err := s.deployment.Install(t.Context(), "range="+addresses); err != nil {
		t.Fatal(err)
	}
	s.awaitClaims(t, vips)
	check()

	check = s.watchMove(t, "while MetalLB is deleted", vips, nodePorts, moveEvery)
	for _, args := range [][]string{
		{"--namespace", "metallb-system", "scale", "deployment", "controller", "--replicas", "0"},
		{"delete", "-f", metallb.Manifest},
	} {
		if err := metallb.Kubectl(t.Context(), "", args...); err != nil {
			t.Fatal(err)
		}
	}
	for _, service := range all {
		if now := s.awaitAddress(t, service); now != before[service.Name] {
			t.Errorf("%s had %s and has %s", service.Name, before[service.Name], now)
		}
	}
	for _, vip := range before {
		s.answers(t, vip)
	}
	check()
}

// How often each VIP is asked. An emulated node has little time beside two load balancers: with a request a
// second for each it starts no pod.
const installEvery, moveEvery = 4 * time.Second, time.Second

// awaitClaims waits until the manager has taken the addresses, as kubectl get addressclaims shows.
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

// watchMove sends requests to each VIP at the given interval, and to the node ports as a control. The returned
// function stops them, prints each VIP's gap, and fails the test if the VIPs lost too much while the node
// ports answered.
func (s *suite) watchMove(t *testing.T, when string, vips, nodePorts []string, interval time.Duration) (check func()) {
	t.Helper()
	var addresses []string
	for _, vip := range vips {
		addresses = append(addresses, http(vip))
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

// answers waits until a VIP answers on port 80.
func (s *suite) answers(t *testing.T, vip string) {
	t.Helper()
	s.answersAt(t, http(vip))
}

// answersAt waits until an address with a port answers.
func (s *suite) answersAt(t *testing.T, address string) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		asker := &load.Asker{Address: address, Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: podPatience}
		if sum := asker.Ask(t.Context(), 1); sum.Failed > 0 {
			return fmt.Sprintf("%s does not answer: %v", address, sum.Errors)
		}
		return ""
	})
}
