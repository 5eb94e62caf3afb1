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

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// movesFromMetalLB has MetalLB serve 20 Services, and follows docs/metallb.md while clients connect to all.
// Each keeps its address. How long each did not answer is printed.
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
	stop := s.askInTurn(t, slices.Sorted(maps.Values(before)))

	if err := s.deployment.Install(t.Context(), "range="+addresses); err != nil {
		t.Fatal(err)
	}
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
	gaps, longest := stop(), time.Duration(0)
	for name, vip := range before {
		s.answers(t, vip)
		t.Logf("%s, %s: the longest time without an answer is %s", name, vip, gaps[vip].Round(time.Millisecond))
		longest = max(longest, gaps[vip])
	}
	t.Logf("of all it is %s; each is asked every %s", longest.Round(time.Millisecond), time.Duration(services)*askPause)
}

// askPause is between two requests to different VIPs: an emulated node has little time beside two load
// balancers.
const askPause = 200 * time.Millisecond

// askInTurn asks one VIP after the other until the function that it returns is called. That returns for each
// the longest time without an answer in which a request failed.
func (s *suite) askInTurn(t *testing.T, vips []string) (stop func() map[string]time.Duration) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	gaps, done := map[string]time.Duration{}, make(chan struct{})
	go func() {
		defer close(done)
		answered, failed := map[string]time.Time{}, map[string]bool{}
		ticker := time.NewTicker(askPause)
		defer ticker.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			vip := vips[i%len(vips)]
			asker := &load.Asker{Address: vip + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: 5 * time.Second}
			sum := asker.Ask(ctx, 1)
			if failed[vip] = failed[vip] || sum.Failed > 0; sum.Failed == 0 && sum.Requests > 0 {
				if failed[vip] {
					gaps[vip] = max(gaps[vip], time.Since(answered[vip]))
				}
				answered[vip], failed[vip] = time.Now(), false
			}
			select {
			case <-ctx.Done():
			case <-ticker.C:
			}
		}
	}()
	return func() map[string]time.Duration {
		cancel()
		<-done
		return gaps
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
