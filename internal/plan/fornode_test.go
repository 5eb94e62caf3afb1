package plan

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

// routedSnapshot has three nodes on the directors' network, which forward shop/web to the pods.
func routedSnapshot(pods ...Pod) Snapshot {
	s := podSnapshot(pods...)
	s.Networks = []netip.Prefix{netip.MustParsePrefix("192.168.11.0/24"), netip.MustParsePrefix("fd00:11::/64")}
	s.Nodes = map[string]Node{}
	for i, name := range []string{"node-1", "node-2", "node-3"} {
		s.Nodes[name] = Node{
			Addresses: []netip.Addr{netip.MustParseAddr(fmt.Sprintf("10.0.0.%d", i+1)), netip.MustParseAddr(fmt.Sprintf("192.168.11.3%d", i+1))},
			Forwards:  map[types.NamespacedName]struct{}{{Namespace: "shop", Name: "web"}: {}},
			Pods:      map[types.UID]struct{}{},
		}
		for _, pod := range pods {
			s.Nodes[name].Pods[pod.UID] = struct{}{}
		}
	}
	return s
}

func on(node string, pod Pod, change ...func(*Pod)) Pod {
	pod.Node = node
	for _, with := range change {
		with(&pod)
	}
	return pod
}

func unready(pod *Pod)     { pod.Ready = false }
func terminating(pod *Pod) { pod.Terminating = true }
func withWeight(weight string) func(*Pod) {
	return func(pod *Pod) { pod.Annotations = map[string]string{v1alpha1.AnnotationWeight: weight} }
}

// weightsByAddress returns the weights of the destinations by address and port.
func weightsByAddress(state netstate.State) map[string]int {
	found := map[string]int{}
	for key, destination := range state.Destinations {
		found[netip.AddrPortFrom(key.Addr, key.Port).String()] = int(destination.Weight)
	}
	return found
}

func TestForwardingMethodIsChosenForEachPod(t *testing.T) {
	s := routedSnapshot(
		on("node-1", makePod("a", "10.244.1.5")), on("node-2", makePod("b", "10.244.2.5")), on("node-2", makePod("c", "10.244.2.6"), withWeight("3")),
		on("node-3", makePod("near", "192.168.11.110")),
	)
	s.VirtualServers[0].Spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}}
	desired := mustPlan(t, s)
	want := map[string]int{"240.168.11.31:80": 1, "240.168.11.32:80": 4, "192.168.11.110:80": 1, "192.168.11.135:80": 1}
	if diff := cmp.Diff(want, weightsByAddress(desired.State)); diff != "" {
		t.Errorf("destinations (-want +got):\n%s", diff)
	}
	nodes := map[netip.Addr]netip.Addr{
		netip.MustParseAddr("240.168.11.31"): netip.MustParseAddr("192.168.11.31"), netip.MustParseAddr("240.168.11.32"): netip.MustParseAddr("192.168.11.32"),
	}
	if diff := cmp.Diff(nodes, desired.Nodes, byValue...); diff != "" {
		t.Errorf("nodes (-want +got):\n%s", diff)
	}
	got := Preparations(s)
	for pod, vips := range map[types.UID]int{"a": 0, "b": 0, "c": 0, "near": 1} {
		if len(got[pod]) != vips {
			t.Errorf("pod %s gets VIPs %v, want %d", pod, got[pod], vips)
		}
	}
}

func TestExplicitForwardingMethodAppliesToAllPods(t *testing.T) {
	for method, want := range map[v1alpha1.ForwardingMethod]map[string]int{
		v1alpha1.ForwardingMethodNode: {"240.168.11.31:80": 1, "240.168.11.33:80": 1},
		v1alpha1.ForwardingMethodDR:   {"192.168.11.110:80": 1},
	} {
		s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")), on("node-3", makePod("near", "192.168.11.110")))
		s.LocalNode.Reach = routed
		s.VirtualServers[0].Spec.ForwardingMethod = method
		if diff := cmp.Diff(want, weightsByAddress(mustPlan(t, s).State)); diff != "" {
			t.Errorf("%s: destinations (-want +got):\n%s", method, diff)
		}
	}
}

func TestTargetPort(t *testing.T) {
	pod := on("node-1", makePod("a", "10.244.1.5"))
	pod.Ports = []endpointslice.Port{{Name: "web", Protocol: netstate.TCP, Number: 8081}}
	slice := func(ports ...endpointslice.Port) []endpointslice.Endpoint {
		return []endpointslice.Endpoint{endpointOf(&pod, ports...)}
	}
	metrics := endpointslice.Port{Name: "metrics", Protocol: netstate.TCP, Number: 9090}
	for name, tc := range map[string]struct {
		port      v1alpha1.Port
		more      []v1alpha1.Port
		endpoints []endpointslice.Endpoint
		want      uint16
		refused   string
	}{
		"the same port":                     {port: v1alpha1.Port{Port: 80}, want: 80},
		"another number":                    {port: v1alpha1.Port{Port: 80, TargetPort: intstr.FromInt32(8080)}, want: 8080},
		"a container port name":             {port: v1alpha1.Port{Port: 80, TargetPort: intstr.FromString("web")}, want: 8081},
		"an unknown name":                   {port: v1alpha1.Port{Port: 80, TargetPort: intstr.FromString("www")}, refused: `no TCP port named "www"`},
		"the Service's only port":           {port: v1alpha1.Port{Port: 80}, endpoints: slice(endpointslice.Port{Protocol: netstate.TCP, Number: 8080}), want: 8080},
		"the Service's port by name":        {port: v1alpha1.Port{Port: 80, Name: "http"}, endpoints: slice(metrics, endpointslice.Port{Name: "http", Protocol: netstate.TCP, Number: 8080}), want: 8080},
		"the Service's port by number":      {port: v1alpha1.Port{Port: 80}, endpoints: slice(metrics, http), want: 80},
		"a Service port name as targetPort": {port: v1alpha1.Port{Port: 80, TargetPort: intstr.FromString("metrics")}, endpoints: slice(metrics, http), want: 9090},
		"no matching Service port":          {port: v1alpha1.Port{Port: 81}, endpoints: slice(metrics, http), refused: "set its targetPort"},
		"one Service port for two ports":    {port: v1alpha1.Port{Port: 81}, more: []v1alpha1.Port{{Port: 82}}, endpoints: slice(http), refused: "set its targetPort"},
	} {
		t.Run(name, func(t *testing.T) {
			s := routedSnapshot(pod)
			spec := &s.VirtualServers[0].Spec
			spec.Ports = append([]v1alpha1.Port{tc.port}, tc.more...)
			if tc.endpoints != nil {
				spec.PodSelector, spec.ServiceName = nil, "web"
				s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{webService: tc.endpoints}
			}
			desired := mustPlan(t, s)
			service := serviceKey("192.168.11.200", uint16(tc.port.Port), netstate.TCP)
			for key := range desired.Delivered {
				if key.Service == service && key.Port != tc.want {
					t.Errorf("connections go to port %d, want %d", key.Port, tc.want)
				}
			}
			if _, present := desired.State.Destinations[destinationKey(service, "240.168.11.31")]; present != (tc.refused == "") {
				t.Errorf("the node is a destination: %t", present)
			}
			backends := ForNode(s, AgentView{Health: allUp}).Services[service]
			if tc.refused == "" && (len(backends.Pods) != 1 || backends.Pods[0].Port != tc.want) {
				t.Errorf("the node forwards to %v, want port %d", backends.Pods, tc.want)
			}
			message := ""
			for key, server := range desired.Servers {
				if key.Service == service {
					message += server.Message
				}
			}
			if !strings.Contains(message, tc.refused) || tc.refused == "" && message != "" {
				t.Errorf("message %q, want %q", message, tc.refused)
			}
		})
	}
}

// behindRouter moves a node off the directors' network and gives it an InternalIP.
func behindRouter(node Node, internal string) Node {
	addr := netip.MustParseAddr(internal)
	node.Addresses, node.Internal = []netip.Addr{netip.MustParseAddr("10.0.0.1"), addr}, []netip.Addr{addr}
	return node
}

func TestNodeBehindRouterIsTunneled(t *testing.T) {
	s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")), on("node-2", makePod("b", "10.244.2.5")))
	s.Nodes["node-1"] = behindRouter(s.Nodes["node-1"], "192.168.12.31")
	s.LocalNode.Interface = "eth0"
	s.LocalNode.Reach = func(addr netip.Addr) (Reach, bool) {
		return Reach{Link: "flannel.1", Gateway: netip.MustParseAddr("10.244.1.0")}, addr == netip.MustParseAddr("10.244.1.5")
	}
	desired := mustPlan(t, s)
	if !slices.Equal(desired.Links, []string{"flannel.1"}) {
		t.Errorf("links = %v, want flannel.1", desired.Links)
	}
	want := map[netstate.DestinationKey]netstate.Destination{
		destinationKey(testWeb, "192.168.12.31"): {Method: netstate.TUN, Weight: 1},
		destinationKey(testWeb, "240.168.11.32"): {Method: netstate.DR, Weight: 1},
	}
	if diff := cmp.Diff(want, desired.State.Destinations, byValue...); diff != "" {
		t.Errorf("destinations (-want +got):\n%s", diff)
	}
	if len(desired.Nodes) != 1 {
		t.Errorf("nodes = %v, want only the adjacent node", desired.Nodes)
	}
	for key, checks := range desired.Checks {
		routed := netip.MustParseAddrPort("192.168.12.31:7960")
		want := []health.Target{{Type: health.RemoteNode, Addr: routed.Addr(), Port: 7960, Server: routed}, {Type: health.Tunnel, Addr: routed.Addr()}}
		if key.Addr == netip.MustParseAddr("10.244.2.5") {
			want = []health.Target{{Type: health.Node, Addr: netip.MustParseAddr("192.168.11.32"), Server: netip.MustParseAddrPort("240.168.11.32:7960")}}
		}
		if !slices.EqualFunc(checks, want, func(c Check, target health.Target) bool { return c.Probe.Target == target }) {
			t.Errorf("the node of %s is checked by %v, want %v", key.Addr, checks, want)
		}
	}
	for node, tunnels := range map[string]int{"node-1": 1, "node-2": 0} {
		got := ForNode(s, AgentView{Health: allUp, Addresses: s.Nodes[node].Addresses})
		if len(got.Tunneled) != tunnels {
			t.Errorf("%s: tunneled VIPs = %v, want %d", node, got.Tunneled, tunnels)
		}
	}
}

func TestReasonsForUnusableNodes(t *testing.T) {
	for want, change := range map[string]func(*Snapshot){
		"NotPrepared: the agent on node node-1 has not reported the node's addresses": func(s *Snapshot) { delete(s.Nodes, "node-1") },
		"NotPrepared: node node-1: some problem": func(s *Snapshot) {
			s.Nodes["node-1"] = Node{Addresses: s.Nodes["node-1"].Addresses, Problem: "some problem"}
		},
		"NotPrepared: the agent on node node-1 is not forwarding connections": func(s *Snapshot) {
			s.Nodes["node-1"] = Node{Addresses: s.Nodes["node-1"].Addresses}
		},
		"NotPrepared: the agent on node node-1 has not reported this pod": func(s *Snapshot) {
			s.Nodes["node-1"] = Node{Addresses: s.Nodes["node-1"].Addresses, Forwards: s.Nodes["node-1"].Forwards}
		},
		"NotAdjacent: node node-1 is outside the directors' network and has no InternalIP": func(s *Snapshot) {
			s.Nodes["node-1"] = behindRouter(s.Nodes["node-1"], "fd00:12::31")
		},
		"NotAdjacent: no director has reported its network": func(s *Snapshot) {
			s.Networks, s.VirtualServers[0].Spec.ForwardingMethod = nil, v1alpha1.ForwardingMethodNode
		},
		"NotAdjacent: director node-1 has no address": func(s *Snapshot) {
			s.Nodes["node-1"] = behindRouter(s.Nodes["node-1"], "10.0.0.1")
			s.Directors = map[netip.Addr]string{netip.MustParseAddr("192.168.11.99"): "node-1"}
		},
		"NotAdjacent: forwarding through the pod's node requires the guard": func(s *Snapshot) {
			s.Pool.Spec.Guard = v1alpha1.GuardDisabled
		},
		"NotAdjacent: the addresses of nodes node-1 and twin differ only": func(s *Snapshot) {
			s.Networks = append(s.Networks, netip.MustParsePrefix("32.168.11.0/24"))
			s.Nodes["twin"] = Node{Addresses: []netip.Addr{netip.MustParseAddr("32.168.11.31")}}
		},
	} {
		s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")))
		change(&s)
		got, _ := planned(mustPlan(t, s), "10.244.1.5")
		if text := got.Reason + ": " + got.Message; !strings.HasPrefix(text, want) || got.Destination >= 0 {
			t.Errorf("%q, want %q", text, want)
		}
	}
}

func TestNodeWeightIsTheSumOfItsHealthyPods(t *testing.T) {
	node := destinationKey(testWeb, "240.168.11.31")
	planOf := func(pods ...Pod) Desired {
		s := routedSnapshot(pods...)
		spec := &s.VirtualServers[0].Spec
		spec.HealthChecks, spec.WhenAllFail = []v1alpha1.HealthCheck{{Name: "tcp"}}, v1alpha1.WhenAllFailStop
		return mustPlan(t, s)
	}
	a, b := on("node-1", makePod("a", "10.244.1.5"), withWeight("2")), on("node-1", makePod("b", "10.244.1.6"))
	statuses := func(down ...string) func(health.Probe) health.Status {
		return func(probe health.Probe) health.Status {
			if slices.Contains(down, probe.Target.Addr.String()) {
				return health.Down
			}
			return health.Up
		}
	}
	unknown := func(health.Probe) health.Status { return health.Unknown }
	for name, tc := range map[string]struct {
		desired  Desired
		have     weights
		statusOf func(health.Probe) health.Status
		want     weights
	}{
		"both are up":               {planOf(a, b), nil, statuses(), weights{node: 3}},
		"one is down":               {planOf(a, b), weights{node: 3}, statuses("10.244.1.5"), weights{node: 1}},
		"both are down":             {planOf(a, b), weights{node: 3}, statuses("10.244.1.5", "10.244.1.6"), weights{}},
		"one is not ready":          {planOf(a, on("node-1", b, unready)), weights{node: 3}, statuses(), weights{node: 2}},
		"unknown and new":           {planOf(a, b), nil, unknown, weights{}},
		"unknown and in the kernel": {planOf(a, b), weights{node: 3}, unknown, weights{node: 3}},
		"unknown, and one was down": {planOf(a, b), weights{node: 2}, unknown, weights{node: 2}},
		"one is terminating":        {planOf(on("node-1", a, terminating), b), weights{node: 3}, statuses(), weights{node: 1}},
		"both are terminating":      {planOf(on("node-1", a, terminating), on("node-1", b, terminating)), weights{node: 3}, statuses(), weights{node: 0}},
		"terminating, and the replacement is not ready": {planOf(on("node-1", a, terminating), on("node-1", b, unready)), weights{node: 2}, statuses(), weights{node: 0}},
		"no pods left": {planOf(), weights{node: 2}, statuses(), weights{node: 0}},
	} {
		t.Run(name, func(t *testing.T) {
			got, _, _ := evaluate(tc.desired, observed(tc.have, 1), tc.statusOf, Memory{}, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
		})
	}
}

// The node's destination is already in the kernel, which must not put the new pod in service.
func TestNewPodWaitsForItsFirstCheck(t *testing.T) {
	a, b := on("node-1", makePod("b", "10.244.1.6")), on("node-1", makePod("a", "10.244.1.5"))
	s := routedSnapshot(a, b)
	s.VirtualServers[0].Spec.HealthChecks = []v1alpha1.HealthCheck{{Name: "tcp"}}
	node, old := destinationKey(testWeb, "240.168.11.31"), destinationKey(testWeb, "10.244.1.6")
	statusOf := func(probe health.Probe) health.Status {
		if probe.Target.Addr == old.Addr {
			return health.Up
		}
		return health.Unknown
	}
	memory := Memory{FullWeight: map[netstate.DestinationKey]netstate.Destination{old: {}}}
	got, _, _ := evaluate(mustPlan(t, s), observed(weights{node: 1}, 1), statusOf, memory, noon)
	if diff := cmp.Diff(weights{node: 1}, weightsOf(got), byValue...); diff != "" {
		t.Errorf("weights (-want +got):\n%s", diff)
	}
}

func TestSlowStartRampsOnlyTheNewPodsShareOfItsNode(t *testing.T) {
	s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")), on("node-1", makePod("b", "10.244.1.6")))
	s.VirtualServers[0].Spec.SlowStart = &v1alpha1.SlowStart{Duration: metav1.Duration{Duration: time.Minute}}
	node, old := destinationKey(testWeb, "240.168.11.31"), destinationKey(testWeb, "10.244.1.5")
	up := func(health.Probe) health.Status { return health.Up }
	memory := Memory{FullWeight: map[netstate.DestinationKey]netstate.Destination{old: {}}}
	got, later, next := evaluate(mustPlan(t, s), observed(weights{node: 100}, 1), up, memory, noon)
	if diff := cmp.Diff(weights{node: 110}, weightsOf(got), byValue...); diff != "" || next == 0 || len(later.Ramping) != 1 {
		t.Errorf("next = %s, %d ramping; weights (-want +got):\n%s", next, len(later.Ramping), diff)
	}
}

func TestNodeUsesItsBestPods(t *testing.T) {
	ready, second := on("node-1", makePod("a", "10.244.1.5"), withWeight("2")), on("node-1", makePod("b", "10.244.1.6"))
	drained := func(pod *Pod) { pod.Annotations = map[string]string{v1alpha1.AnnotationState: "Drained"} }
	disabled := func(pod *Pod) { pod.Annotations = map[string]string{v1alpha1.AnnotationState: "Disabled"} }
	for name, tc := range map[string]struct {
		pods []Pod
		want map[string]uint32
	}{
		"ready pods by weight":                 {[]Pod{ready, second}, map[string]uint32{"10.244.1.5": 2, "10.244.1.6": 1}},
		"ready before terminating":             {[]Pod{on("node-1", ready, terminating), second}, map[string]uint32{"10.244.1.6": 1}},
		"ready before unready":                 {[]Pod{ready, on("node-1", second, unready)}, map[string]uint32{"10.244.1.5": 2}},
		"terminating before unready":           {[]Pod{on("node-1", ready, terminating), on("node-1", second, unready)}, map[string]uint32{"10.244.1.5": 1}},
		"drained and unready as a last resort": {[]Pod{on("node-1", ready, drained), on("node-1", second, unready)}, map[string]uint32{"10.244.1.5": 1, "10.244.1.6": 1}},
		"never a disabled pod":                 {[]Pod{on("node-1", ready, disabled)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			node := ForNode(routedSnapshot(tc.pods...), AgentView{Health: allUp})
			var got map[string]uint32
			for _, pod := range node.Services[testWeb].Pods {
				if got == nil {
					got = map[string]uint32{}
				}
				got[pod.Addr.String()] = pod.Weight
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("pods (-want +got):\n%s", diff)
			}
			if names := slices.Collect(maps.Keys(node.VirtualServers)); (len(names) == 1) != (tc.want != nil) {
				t.Errorf("forwarded VirtualServers = %v", names)
			}
		})
	}
}

func TestNodeAppliesHealthChecks(t *testing.T) {
	first, second := "10.244.1.5", "10.244.1.6"
	a, b := on("node-1", makePod("a", first), withWeight("2")), on("node-1", makePod("b", second))
	type statuses map[string]health.Status
	overrule := func(spec *v1alpha1.VirtualServerSpec) { spec.WhenAllFail = v1alpha1.WhenAllFailOverrule }
	maglev := func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = v1alpha1.SchedulerMaglevHashing }
	quiesce := func(spec *v1alpha1.VirtualServerSpec) { spec.OnFailure = v1alpha1.OnFailureQuiesce }
	early := func(spec *v1alpha1.VirtualServerSpec) {
		spec.HealthChecks[0].InitialState = v1alpha1.InitialStateUp
	}
	for name, tc := range map[string]struct {
		pods     []Pod
		change   func(*v1alpha1.VirtualServerSpec)
		statuses statuses
		want     map[string]uint32
		ends     []string
	}{
		"both are up":                 {pods: []Pod{a, b}, statuses: statuses{first: health.Up, second: health.Up}, want: map[string]uint32{first: 2, second: 1}},
		"one is down":                 {pods: []Pod{a, b}, statuses: statuses{first: health.Down, second: health.Up}, want: map[string]uint32{second: 1}, ends: []string{first}},
		"one is down with mh":         {pods: []Pod{a, b}, change: maglev, statuses: statuses{first: health.Down, second: health.Up}, want: map[string]uint32{second: 1}, ends: []string{first}},
		"Quiesce keeps connections":   {pods: []Pod{a, b}, change: quiesce, statuses: statuses{first: health.Down, second: health.Up}, want: map[string]uint32{second: 1}},
		"one is not checked yet":      {pods: []Pod{a, b}, statuses: statuses{first: health.Up}, want: map[string]uint32{first: 2}},
		"initialState Up":             {pods: []Pod{a, b}, change: early, statuses: statuses{first: health.Up}, want: map[string]uint32{first: 2, second: 1}},
		"none is checked yet":         {pods: []Pod{a, b}, want: map[string]uint32{first: 2, second: 1}},
		"both are down":               {pods: []Pod{a, b}, statuses: statuses{first: health.Down, second: health.Down}, want: map[string]uint32{first: 1, second: 1}, ends: []string{first, second}},
		"both are down and overruled": {pods: []Pod{a, b}, change: overrule, statuses: statuses{first: health.Down, second: health.Down}, want: map[string]uint32{first: 1, second: 1}},
		"a terminating pod is not checked": {
			pods: []Pod{on("node-1", a, terminating), b}, statuses: statuses{first: health.Down, second: health.Down},
			want: map[string]uint32{first: 1}, ends: []string{second},
		},
		"an unready pod counts as failed": {
			pods: []Pod{on("node-1", a, unready), b}, statuses: statuses{first: health.Up, second: health.Up},
			want: map[string]uint32{second: 1}, ends: []string{first},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := routedSnapshot(tc.pods...)
			spec := &s.VirtualServers[0].Spec
			spec.HealthChecks = []v1alpha1.HealthCheck{{Name: "tcp"}}
			if tc.change != nil {
				tc.change(spec)
			}
			node := ForNode(s, AgentView{Health: func(probe health.Probe) health.Status { return tc.statuses[probe.Target.Addr.String()] }})
			got := map[string]uint32{}
			for _, pod := range node.Services[testWeb].Pods {
				got[pod.Addr.String()] = pod.Weight
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("pods (-want +got):\n%s", diff)
			}
			var ends []string
			for _, pod := range node.Services[testWeb].Failed {
				ends = append(ends, pod.String())
			}
			if diff := cmp.Diff(tc.ends, ends); diff != "" {
				t.Errorf("pods whose connections end (-want +got):\n%s", diff)
			}
			if len(node.Probes) == 0 {
				t.Error("the plan has no probes")
			}
		})
	}
}

func TestSlowStartOnTheNode(t *testing.T) {
	old, young := on("node-1", makePod("a", "10.244.1.5")), on("node-1", makePod("b", "10.244.1.6"))
	seen := AgentView{Health: allUp, Now: noon}
	// shares returns the pods' weights and advances the clock to the next step.
	shares := func(pods ...Pod) (weights []uint32) {
		t.Helper()
		s := routedSnapshot(pods...)
		s.VirtualServers[0].Spec.SlowStart = &v1alpha1.SlowStart{Duration: metav1.Duration{Duration: time.Minute}}
		node := ForNode(s, seen)
		for _, pod := range node.Services[testWeb].Pods {
			weights = append(weights, pod.Weight)
		}
		seen.InServiceSince, seen.Now = node.InServiceSince, seen.Now.Add(node.Next)
		return weights
	}
	if got := shares(old); !slices.Equal(got, []uint32{100}) {
		t.Errorf("weight of the existing pod = %v, want 100", got)
	}
	if got := shares(old, young); !slices.Equal(got, []uint32{100, 10}) {
		t.Errorf("weights after adding a pod = %v, want 100 and 10", got)
	}
	reconciles, last := 0, []uint32{100, 10}
	for before := seen.Now; reconciles < 100; before = seen.Now {
		next := shares(old, young)
		if next[0] != 100 || next[1] <= last[1] {
			t.Fatalf("%v follows %v", next, last)
		}
		last, reconciles = next, reconciles+1
		if seen.Now.Equal(before) {
			break
		}
	}
	if last[1] != 100 || seen.Now.Sub(noon) != time.Minute {
		t.Errorf("after %s and %d steps the weights are %v", seen.Now.Sub(noon), reconciles, last)
	}
}

// Plain rr would give each node one share, regardless of its pods.
func TestUnweightedSchedulersGiveEachPodOneShare(t *testing.T) {
	for scheduler, want := range map[v1alpha1.Scheduler]string{"rr": "wrr", "lc": "wlc"} {
		s := routedSnapshot(
			on("node-1", makePod("a", "10.244.1.5"), withWeight("7")), on("node-1", makePod("b", "10.244.1.6")), on("node-2", makePod("c", "10.244.2.5")),
		)
		s.VirtualServers[0].Spec.Scheduler = scheduler
		desired := mustPlan(t, s)
		if got := desired.State.Services[testWeb].Scheduler; got != want {
			t.Errorf("%s is %s in the kernel, want %s", scheduler, got, want)
		}
		if diff := cmp.Diff(map[string]int{"240.168.11.31:80": 2, "240.168.11.32:80": 1}, weightsByAddress(desired.State)); diff != "" {
			t.Errorf("%s: destinations (-want +got):\n%s", scheduler, diff)
		}
		for _, pod := range ForNode(s, AgentView{Health: allUp}).Services[testWeb].Pods {
			if pod.Weight != 1 {
				t.Errorf("%s: the node gives %s a weight of %d", scheduler, pod.Addr, pod.Weight)
			}
		}
	}
}

// Replies of such a pod bypass its node, unless it uses the host network.
func TestAdjacentPodCannotChangePorts(t *testing.T) {
	near, hosted := on("node-3", makePod("near", "192.168.11.110")), on("node-1", makePod("hosted", "192.168.11.31"))
	hosted.HostNetwork = true
	s := routedSnapshot(near, hosted)
	s.VirtualServers[0].Spec.Ports[0].TargetPort = intstr.FromInt32(8080)
	desired := mustPlan(t, s)
	if diff := cmp.Diff(map[string]int{"240.168.11.31:80": 1}, weightsByAddress(desired.State)); diff != "" {
		t.Errorf("destinations (-want +got):\n%s", diff)
	}
	if got, _ := planned(desired, "192.168.11.110"); got.Reason != v1alpha1.ReasonServicePortMismatch {
		t.Errorf("the other pod is %+v, want %s", got, v1alpha1.ReasonServicePortMismatch)
	}
}
