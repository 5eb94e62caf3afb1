package plan

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

func TestTerminatingPodStaysInServiceWhileItIsTheLast(t *testing.T) {
	web := types.NamespacedName{Namespace: "shop", Name: "web"}
	for name, tc := range map[string]struct {
		change func(*Snapshot)
		weight int
	}{
		"the new pod is ready":            {func(*Snapshot) {}, 0},
		"the new pod is not ready":        {func(s *Snapshot) { s.Endpoints[web][1].Ready = false }, 1},
		"the new pod is not reported yet": {func(s *Snapshot) { delete(s.Nodes["node-2"].Pods, "new") }, 1},
		"neither is ready":                {func(s *Snapshot) { s.Endpoints[web][0].Serving, s.Endpoints[web][1].Ready = false, false }, 0},
		"there is a sorry server": {func(s *Snapshot) {
			s.Endpoints[web][1].Ready, s.VirtualServers[0].Spec.SorryServer = false, &v1alpha1.SorryServer{Address: "192.168.11.135"}
		}, 0},
	} {
		old, young := on("node-1", makePod("old", "10.244.1.5"), terminating), on("node-2", makePod("new", "10.244.2.5"))
		ending := endpointOf(&old, http)
		ending.Ready, ending.Serving, ending.Terminating = false, true, true
		s := routedSnapshot(old, young)
		s.VirtualServers[0].Spec.PodSelector, s.VirtualServers[0].Spec.ServiceName = nil, web.Name
		s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{web: {ending, endpointOf(&young, http)}}
		tc.change(&s)
		if got := weightsByAddress(mustPlan(t, s).State)["240.168.11.31:80"]; got != tc.weight {
			t.Errorf("%s: the old pod's node has the weight %d, want %d", name, got, tc.weight)
		}
	}
}

func TestNodeDrainsOnlyWhileItsPodRuns(t *testing.T) {
	for name, tc := range map[string]struct{ runs, hostNetwork, drains bool }{
		"the pod has left the Service": {runs: true, drains: true},
		"the pod is deleted":           {},
		"the kernel has its sockets":   {hostNetwork: true, drains: true},
	} {
		old, young := on("node-1", makePod("old", "10.244.1.5")), on("node-2", makePod("new", "10.244.2.5"))
		before, after := mustPlan(t, routedSnapshot(old, young)), mustPlan(t, routedSnapshot(young))
		for key, server := range before.Servers {
			server.HostNetwork = tc.hostNetwork
			before.Servers[key] = server
		}
		runs := true
		known := Health{
			Status:  func(health.Probe) health.Status { return health.Up },
			PodRuns: func(pod PodAddress) bool { return runs || pod != PodAddress{old.Name, old.Addresses[0]} },
		}
		state, memory, _ := Evaluate(before, netstate.Observation{State: netstate.New()}, known, Memory{}, time.Now())
		// The cache may lose the pod later than its endpoint.
		state, memory, _ = Evaluate(after, netstate.Observation{State: state}, known, memory, time.Now())
		runs = tc.runs
		state, _, _ = Evaluate(after, netstate.Observation{State: state}, known, memory, time.Now())
		if _, drains := weightsByAddress(state)["240.168.11.31:80"]; drains != tc.drains {
			t.Errorf("%s: the node drains: %t, want %t", name, drains, tc.drains)
		}
	}
}

func TestRolloutWithMaglevOnlyChangesWeights(t *testing.T) {
	nodes := []string{"node-1", "node-2", "node-3"}
	pods := map[string]Pod{}
	for i, node := range nodes {
		pods[node] = on(node, makePod("old-"+node, fmt.Sprintf("10.244.%d.5", i+1)))
	}
	known := Health{
		Status: func(health.Probe) health.Status { return health.Up },
		PodRuns: func(pod PodAddress) bool {
			return slices.ContainsFunc(nodes, func(node string) bool { return pods[node].Name == pod.Name })
		},
	}
	state, memory := netstate.New(), Memory{}
	reconcile := func() (destinations int) {
		s := routedSnapshot(slices.Collect(maps.Values(pods))...)
		s.VirtualServers[0].Spec.Scheduler = "mh"
		state, memory, _ = Evaluate(mustPlan(t, s), netstate.Observation{State: state}, known, memory, time.Now())
		return len(state.Destinations)
	}
	want := reconcile()
	for i, node := range nodes {
		delete(pods, node)
		if got := reconcile(); got != want {
			t.Errorf("without the pod of %s, there are %d destinations, want %d", node, got, want)
		}
		pods[node] = on(node, makePod("new-"+node, fmt.Sprintf("10.244.%d.6", i+1)))
		reconcile()
	}
}

func TestDeletedPodLeavesTheDrainOfItsNeighbor(t *testing.T) {
	pods := []Pod{
		on("node-1", makePod("relabeled", "10.244.1.5")), on("node-1", makePod("deleted", "10.244.1.6")), on("node-2", makePod("new", "10.244.2.5")),
	}
	known := Health{
		Status:  func(health.Probe) health.Status { return health.Up },
		PodRuns: func(pod PodAddress) bool { return pod.Name.Name != "deleted" },
	}
	state, memory := netstate.New(), Memory{}
	for i := range pods {
		state, memory, _ = Evaluate(mustPlan(t, routedSnapshot(pods[i:]...)), netstate.Observation{State: state}, known, memory, time.Now())
	}
	if _, drains := weightsByAddress(state)["240.168.11.31:80"]; !drains {
		t.Error("the node of a running pod does not drain")
	}
}

func TestUDPFlowsOfTerminatingPod(t *testing.T) {
	for name, tc := range map[string]struct {
		setting     v1alpha1.UDPFlows
		ready, kept bool
	}{
		"the default":    {"", true, false},
		"Keep":           {v1alpha1.UDPFlowsKeep, true, true},
		"an unready pod": {v1alpha1.UDPFlowsKeep, false, false},
	} {
		old, young := on("node-1", makePod("old", "10.244.1.5"), terminating), on("node-2", makePod("new", "10.244.2.5"))
		old.Ready = tc.ready
		s := routedSnapshot(old, young)
		spec := &s.VirtualServers[0].Spec
		spec.Ports[0].Protocol = v1alpha1.ProtocolUDP
		spec.HealthChecks = nil
		spec.Drain = &v1alpha1.Drain{UDPFlows: tc.setting}
		if weight, kept := weightsByAddress(mustPlan(t, s).State)["240.168.11.31:80"]; kept != tc.kept || weight != 0 {
			t.Errorf("%s: directors keep the node: %t, with the weight %d; want %t and 0", name, kept, weight, tc.kept)
		}
		var finishing []netstate.Backend
		for _, backends := range ForNode(s, AgentView{}).Services {
			finishing = backends.Finishing
		}
		if kept := len(finishing) == 1; kept != tc.kept {
			t.Errorf("%s: the agent lets %v finish, want the old pod: %t", name, finishing, tc.kept)
		}
	}
}

func TestUDPFlowsStayWithATerminatingServicePod(t *testing.T) {
	for _, scheduler := range []v1alpha1.Scheduler{v1alpha1.SchedulerWeightedRoundRobin, v1alpha1.SchedulerMaglevHashing} {
		s := loadBalancerSnapshot(80, on("node-1", makePod("old", "10.244.1.5"), terminating), on("node-2", makePod("new", "10.244.2.5")))
		s.VirtualServers[0].Spec.Scheduler = scheduler
		s.VirtualServers[0].Spec.Ports[0].Protocol = v1alpha1.ProtocolUDP
		for _, e := range s.Endpoints[webService] {
			e.Ports[0].Protocol = netstate.UDP
		}
		if weight, kept := programmed(t, s)["240.168.11.31:80"]; !kept || weight != 0 {
			t.Errorf("%s: directors keep the node: %t, with the weight %d; want true and 0", scheduler, kept, weight)
		}
		key := testWeb
		key.Protocol = netstate.UDP
		if finishing := ForNode(s, AgentView{}).Services[key].Finishing; len(finishing) != 1 {
			t.Errorf("%s: the agent lets %v finish, want the old pod", scheduler, finishing)
		}
	}
}
