//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// answersRoutedPods sends requests from pods that the real servers have no route to. The lab
// masquerades them, as network plugins do.
func answersRoutedPods(t *testing.T, s *suite) {
	for _, node := range []string{s.holder(t), peerOf(s.holder(t))} {
		pod := s.responderPod(t, "routed-"+node, node)
		process := s.responderPID(t, pod)
		for _, vip := range []string{pairVIP, mhVIP} {
			answers := map[string]int{}
			for range 3 {
				out, err := s.lab.Output(t.Context(), node, "sh", "-c",
					fmt.Sprintf(`printf "GET / HTTP/1.0\r\n\r\n" | nsenter -t %s -n nc -w 10 %s 80`, process, vip))
				if _, server, found := strings.Cut(out, "\nrs"); found {
					answers["rs"+strings.TrimSpace(server)]++
				} else {
					t.Errorf("a pod on %s got no answer from %s: %q (%v)", node, vip, out, err)
				}
			}
			t.Logf("a pod on %s, requests to %s: %v", node, vip, answers)
		}
	}
}

// survivesKubeProxyFlush lets kube-proxy delete all IPVS services on the active director's node, as
// it does at every start in nftables mode. The start can keep an emulated node from renewing the
// Lease, so the VIPs may move. No request may fail either way.
func survivesKubeProxyFlush(t *testing.T, s *suite) {
	start := func(ctx context.Context, node string) error {
		return s.lab.RestartProxy(ctx, node, cluster.ProxyNFTables)
	}
	type step struct {
		when   string
		change func(ctx context.Context, node string) error
	}
	steps := []step{{"mode change", start}}
	if *all {
		steps = append(steps, step{"restart", start}, step{"cleanup", s.lab.CleanUpProxy})
	}
	for _, step := range steps {
		t.Run(step.when, func(t *testing.T) {
			active := s.holder(t)
			t.Cleanup(func() {
				if err := s.lab.RestartProxy(context.Background(), active, cluster.ProxyIPTables); err != nil {
					t.Error(err)
				}
			})
			// Packets are dropped while the services are missing. Clients retransmit after one
			// second, or after three if the VIPs move at that moment.
			s.wantNoLossWithin(t, slowResponse, func() {
				if err := step.change(t.Context(), active); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// coexistsWithIPVSProxy runs kube-proxy in ipvs mode, which deletes unknown IPVS services whenever
// a Service changes.
func coexistsWithIPVSProxy(t *testing.T, s *suite) {
	for _, node := range []string{director1, director2} {
		t.Cleanup(func() {
			if err := s.lab.RestartProxy(context.Background(), node, cluster.ProxyIPTables); err != nil {
				t.Error(err)
			}
		})
		if err := s.lab.RestartProxy(t.Context(), node, cluster.ProxyIPVS); err != nil {
			t.Fatal(err)
		}
	}
	marked := func(node string) string {
		table := s.run(t, node, "ipvsadm", "-Ln")
		if !strings.Contains(table, "FWM ") || strings.Contains(table, pairVIP+":80") {
			return node + " does not key its services by firewall mark:\n" + table
		}
		return ""
	}
	await(t, 2*time.Minute, func() string { return marked(director1) + marked(director2) })
	s.awaitReady(t, "pair")
	s.awaitPair(t)
	s.wantNoLossWithin(t, slowResponse, func() {
		if err := s.lab.RestartProxy(t.Context(), s.holder(t), cluster.ProxyIPVS); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			service := &corev1.Service{
				Namespace: "default", Name: fmt.Sprintf("passing-%d", i),
				Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "nobody"}, Ports: []corev1.ServicePort{{Port: 80}}},
			}
			if err := s.api.Create(t.Context(), service); err != nil {
				t.Fatal(err)
			}
			pause(t, 3*time.Second)
			if err := s.api.Delete(t.Context(), service); err != nil {
				t.Fatal(err)
			}
		}
	})
	if reason := marked(director1) + marked(director2); reason != "" {
		t.Error(reason)
	}
}
