package diagnose

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func hostPortOn(node string) change {
	return func(s *site) {
		ofService(s)
		for i := range s.state.Directors {
			s.state.Directors[i].Status.KubeProxyMode = v1alpha1.KubeProxyNFTables
		}
		s.objects = append(s.objects, &corev1.Pod{
			Namespace: "ingress", Name: "controller",
			Spec:   corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{HostPort: 80}}}}},
			Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.244.1.7"}}},
		})
	}
}

func TestHostPortWithTheVIPsPort(t *testing.T) {
	hostPortOnActive, hostPortOnStandby := hostPortOn("a"), hostPortOn("b")
	proxiesInternalClients := func(s *site) { s.vs.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy }
	proxiesAllClients := func(s *site) { s.vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodClusterProxy }
	guardIsDisabled := func(s *site) { s.state.Pools[0].Spec.Guard = v1alpha1.GuardDisabled }
	wantResults(t, []siteCase{
		{
			name:      "with ClusterProxy the active director's host port takes all clients",
			changes:   []change{hostPortOnActive, proxiesAllClients},
			wantCause: "HostPortConflict",
			wantText:  "pod ingress/controller has the host port 80",
		},
		{
			name:       "with ClusterProxy a standby's host port causes a note",
			changes:    []change{hostPortOnStandby, proxiesAllClients},
			wantStatus: OK,
			wantText:   "all clients that reach b",
		},
		{
			name:       "the director avoids the conflict if kube-proxy handles only internal clients",
			changes:    []change{hostPortOnStandby, proxiesInternalClients, fromClient("192.0.2.22")},
			wantStatus: OK,
		},
		{
			name:      "a process on the host port's node is affected",
			changes:   []change{hostPortOnStandby, proxiesAllClients, fromClient("192.0.2.22")},
			wantCause: "HostPortConflict",
			wantText:  "Remove the host port",
		},
		{
			name:      "a pod on the host port's node is affected",
			changes:   []change{hostPortOnStandby, proxiesAllClients, fromClient("10.244.1.7")},
			wantCause: "HostPortConflict",
		},
		{
			name:             "a process on another node is not affected",
			changes:          []change{hostPortOnStandby, proxiesAllClients, fromClient("192.0.2.21")},
			wantStatus:       OK,
			wantUntestedStep: "host port",
		},
		{
			name:      "without the guard the remedy is to enable it",
			changes:   []change{hostPortOnActive, inPool(chartLabels), guardIsDisabled},
			wantCause: "HostPortConflict",
			wantText:  "pool.guard in your values file",
		},
	})
}
