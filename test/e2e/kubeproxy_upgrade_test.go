//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// upgradesHostNetworkService upgrades from a version that reaches a Service's pods in the host
// network by direct routing. Directors and agents must switch to DNAT together, so that no new
// connection fails.
func upgradesHostNetworkService(t *testing.T, s *suite) {
	var pods []*corev1.Pod
	for _, node := range clusterNodes {
		pod := gatedPod("ingress", "ingress-"+node, node, hostPort)
		pod.Spec.HostNetwork = true
		pods = append(pods, pod)
	}
	s.startPods(t, pods...)
	s.setReady(t, corev1.ConditionTrue, podNames([]string{"ingress"}, clusterNodes...)...)
	service := loadBalancer("ingress", hostPort, intstr.FromInt32(hostPort), map[string]string{"kind": "ingress"})
	s.mustCreate(t, service)
	name := "ingress-" + strings.ReplaceAll(s.awaitAddress(t, service), ".", "-")
	awaitMethod := func(want string) {
		await(t, 3*time.Minute, func() string {
			if status := s.virtualServer(t, name).Status; status.Display == nil || status.Display.Methods != want || status.Display.RealServers != "3/3" {
				return fmt.Sprintf("the VirtualServer shows %+v, want 3/3 pods by %s", status.Display, want)
			}
			return ""
		})
	}
	awaitMethod("DR")
	next, err := deploy.New(t.Context(), s.lab, os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	stop := s.startTraffic(t, load.Options{Address: vipOf(service), Network: "tcp", Rate: 5, Timeout: slowResponse})
	s.applyCRDs(t, next.Root)
	if err := next.Install(t.Context(), serviceRange); err != nil {
		t.Fatal(err)
	}
	s.awaitPair(t)
	awaitMethod("Node")
	pause(t, 100*time.Second) // The worker removes the VIP from its loopback interface after 90 s.
	sum := stop()
	t.Logf("%d of %d requests failed: %v", sum.Failed, sum.Requests, sum.PerServer)
	if sum.Failed > 0 || len(sum.PerServer) != len(pods) {
		t.Errorf("want no failed request, and answers from %d pods: %v", len(pods), sum.Errors)
	}
}
