//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// followsSandbox kills a pod's pause process. The same pod then gets a new network namespace, which
// the agent must prepare again.
func followsSandbox(t *testing.T, s *suite) {
	const vip = "192.168.11.225"
	s.deploy(t, workerDeployment("moved"))
	pod := s.awaitOnlyPod(t, "moved")
	vs := podVirtualServer("moved", "moved", vip)
	s.create(t, vs)
	s.awaitPods(t, vs.Name, 1)
	before := s.sandboxOf(t, pod.UID)
	if before == "" {
		t.Fatalf("no RealServerNode names the sandbox of %s", pod.Name)
	}
	const holder = `for p in $(pidof pause); do nsenter -t $p -n ip -o -4 address show | grep -q " %s/" && echo $p; done; true`
	process := strings.TrimSpace(s.run(t, worker, "sh", "-c", fmt.Sprintf(holder, pod.Status.PodIP)))
	if process == "" || strings.ContainsAny(process, " \n") {
		t.Fatalf("the processes that hold the namespace of %s are %q, want one", pod.Name, process)
	}
	s.run(t, worker, "kill", "-9", process)
	await(t, 4*time.Minute, func() string {
		if after := s.sandboxOf(t, pod.UID); after == "" || after == before {
			return fmt.Sprintf("the pod's sandbox is %q, want another than %q", after, before)
		}
		return ""
	})
	// The pod can stay Ready throughout although its container is only starting now, so the status
	// may be stale.
	requester := &load.SerialClient{Address: vip + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}
	await(t, 2*time.Minute, func() string {
		if sum := requester.Send(t.Context(), 4); sum.Failed > 0 {
			return fmt.Sprintf("the pod does not answer in its new sandbox: %+v", sum)
		}
		return ""
	})
	s.awaitPods(t, vs.Name, 1)
}

// sandboxOf returns the sandbox in which the agent has prepared a pod, or "".
func (s *suite) sandboxOf(t *testing.T, pod types.UID) string {
	t.Helper()
	var node v1alpha1.RealServerNode
	if err := s.api.Get(t.Context(), client.ObjectKey{Name: worker}, &node); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(node.Status.Pods, func(p v1alpha1.PreparedPod) bool { return p.UID == string(pod) && len(p.Addresses) > 0 })
	if i < 0 {
		return ""
	}
	return node.Status.Pods[i].Sandbox
}

// withoutRecords removes the names of the agent's records from a nodeState. They vary with other
// pods.
func withoutRecords(state string) string {
	var kept []string
	for line := range strings.Lines(state) {
		if sandbox := strings.TrimSpace(line); len(sandbox) != 64 || strings.Trim(sandbox, "0123456789abcdef") != "" {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept, "")
}

// forwardsToHostNetwork selects a pod in the host network. The agent must add the VIP to the node's
// lo and remove it afterward.
func forwardsToHostNetwork(t *testing.T, s *suite) {
	const vip = "192.168.11.226"
	before := withoutRecords(s.nodeState(t, worker))
	d := workerDeployment("hosted")
	d.Spec.Template.Spec.HostNetwork = true
	d.Spec.Strategy.RollingUpdate = nil
	s.deploy(t, d)
	pod := s.awaitOnlyPod(t, "hosted")
	vs := podVirtualServer("hosted", "hosted", vip)
	// The pod's address is on the management network, so the default method would be Node.
	vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodDR
	vs.Spec.Drain.Timeout = new(duration(0))
	s.create(t, vs)
	s.awaitPods(t, vs.Name, 1)
	s.wantEvenShares(t, vip+":80", 4, 1)
	if during := s.nodeState(t, worker); !strings.Contains(during, vip+"/32") {
		t.Errorf("the node's state is\n%s\nwant it to contain %s", during, vip)
	}
	if err := s.api.Delete(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	await(t, 3*time.Minute, func() string {
		if after := withoutRecords(s.nodeState(t, worker)); after != before {
			return "the node was not restored:\n" + after + "\nwant\n" + before
		}
		return ""
	})
	if ready := gateOf(pod); ready == nil || ready.Status != corev1.ConditionTrue {
		t.Errorf("the gate of the pod is %+v, want it open", ready)
	}
}
