//go:build e2e

package e2e

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// egressValues let Services connect from all addresses of serviceRange.
var egressValues = []string{
	"pool.egress.podNetworks={10.244.0.0/16}", "pool.allow[1].addresses={192.168.11.230-192.168.11.250}", "pool.allow[1].egress=Allowed",
}

func TestEgress(t *testing.T) {
	nodes := cluster.Defaults(*labName)
	nodes.Pods = []cluster.PodNetwork{cluster.PodsRouted}
	s := newSuite(t, nodes, append(egressValues, serviceRange)...)
	s.labelDirector2(t, new("true"))
	s.awaitPair(t)
	e := s.newEgressSite(t, "mail")
	callers := e.callFromVIP(t, worker, director1, director2)
	wantEchoes(t, callers)
	t.Run("an init container", e.translatesInitContainer)
	t.Run("a stuck pod", e.ignoresStuckPod)
	t.Run("a reused address", e.forgetsDeletedPod)
	s.withEachFlannelBackend(t, func(t *testing.T) {
		wantEchoes(t, append(e.callFromVIP(t, worker, s.holder(t)), callers...))
	})
	t.Run("a rollout", func(t *testing.T) {
		for _, verb := range []string{"restart", "status"} {
			noError(t, s.deployment.Kubectl(t.Context(), "rollout", verb, "daemonset,deployment", "--namespace", deploy.Namespace))
		}
		s.awaitPair(t)
		e.awaitEgress(t, v1alpha1.ReasonReady)
		wantEchoes(t, callers)
	})
	t.Run("a power cut", func(t *testing.T) {
		active := s.awaitStableHolder(t)
		noError(t, s.lab.Kill(t.Context(), active))
		wantEchoes(t, slices.DeleteFunc(callers, func(c caller) bool { return c.pod.Spec.NodeName == active }))
	})
	if t.Failed() {
		s.dumpState(t)
	}
}

// translatesInitContainer connects from an init container that never ends, so its pod stays Pending.
func (e *egressSite) translatesInitContainer(t *testing.T) {
	c := e.call(t, "mail", worker, func(spec *corev1.PodSpec) {
		first := spec.Containers[0]
		first.Name = "init"
		first.Lifecycle = nil
		spec.InitContainers = []corev1.Container{first}
	})
	if c.source != e.vip {
		t.Errorf("the first connection comes from %s, want %s", c.source, e.vip)
	}
	wantEchoes(t, []caller{c})
}

// ignoresStuckPod keeps the gate closed with a selected pod that never gets a sandbox.
func (e *egressSite) ignoresStuckPod(t *testing.T) {
	stuck := gatedPod("mail", "stuck", worker, cniPort)
	stuck.Spec.Volumes = []corev1.Volume{{Name: "key", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "none"}}}}
	stuck.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "key", MountPath: "/key"}}
	e.createForTest(t, stuck)
	other := e.call(t, "other", worker)
	e.run(t, worker, "nft", "get element inet lvs-operator-pods egress-gate4 { ipv4 }")
	const secondRetransmission = 2 * time.Second
	if other.source == e.vip || other.handshake >= secondRetransmission {
		t.Errorf("another pod connected from %s in %s", other.source, other.handshake)
	}
}

func (e *egressSite) forgetsDeletedPod(t *testing.T) {
	gone := e.callFromVIP(t, worker)[0].pod
	e.awaitPodCondition(t, gone, corev1.ContainersReady, corev1.ConditionTrue)
	address := netip.MustParseAddr(gone.Status.PodIP)
	noError(t, e.api.Delete(t.Context(), gone))
	// The plugin host-local has a file for each address in use, and continues after the last one that it has allocated.
	e.run(t, worker, "timeout", "120", "sh", "-c", fmt.Sprintf(
		"cd /var/lib/cni/networks/* && while test -e %s; do sleep 0.2; done; printf %s > last_reserved_ip.0", address, address.Prev()))
	stranger := e.call(t, "other", worker)
	e.awaitPodCondition(t, stranger.pod, corev1.ContainersReady, corev1.ConditionTrue)
	if got := stranger.pod.Status.PodIP; got != address.String() || stranger.source == e.vip {
		t.Errorf("the next pod has %s and connects from %s, want %s and no VIP", got, stranger.source, address)
	}
}
