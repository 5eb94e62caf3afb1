package diagnose

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

func installedBy(installer cluster.Installer) change {
	return func(s *site) { s.state.Installer = installer }
}

func managerRuns(args ...string) change {
	return func(s *site) {
		s.state.Pods = append(s.state.Pods, corev1.Pod{
			Labels: map[string]string{"app.kubernetes.io/component": "manager"},
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Args: args}}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning},
		})
	}
}

func TestNetworkFaultsOfferClusterProxy(t *testing.T) {
	const (
		annotation = "lvs-operator.io/forwarding-method: ClusterProxy"
		value      = "services.forwardingMethod: ClusterProxy"
		flag       = "--services-forwarding-method=ClusterProxy"
	)
	blockedTunnel := func(s *site) {
		s.ports["a"].Servers[0].Method = "TUN"
		s.probes["a"].Servers[0].VIP = ""
		s.probes["b"].Servers[0].VIP = ""
		s.podIsIdle = true
	}
	for cause, fault := range map[string][]change{
		CauseDroppedByNetwork: {withPod, standbyGetsNoReply},
		CauseTunnelBroken:     {withPod, blockedTunnel, standbyGetsNoReply},
		CauseNoReturnRoute:    {withPod, halfOpenBehindRouter(3)},
		CauseHandshakesStall:  {singleNode, halfOpenBehindRouter(3)},
	} {
		for name, tc := range map[string]struct {
			changes []change
			want    []string
		}{
			"a VirtualServer":      {},
			"a Service":            {changes: []change{ofService}, want: []string{annotation, value}},
			"without the chart":    {changes: []change{ofService, installedBy(cluster.Manifests)}, want: []string{annotation, flag}},
			"the value is present": {changes: []change{ofService, managerRuns(flag)}, want: []string{annotation}},
		} {
			got, text := describe(runSite(t, slices.Concat(fault, tc.changes)))
			offered := slices.DeleteFunc([]string{annotation, value, flag}, func(part string) bool { return !strings.Contains(text, part) })
			if got != cause || !slices.Equal(offered, tc.want) {
				t.Errorf("%s: got %s with %q, want %s with %q: %s", name, got, offered, cause, tc.want, text)
			}
		}
	}
}
