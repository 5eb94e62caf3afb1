package plan

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func useClusterProxy(s *v1alpha1.VirtualServerSpec) {
	s.ForwardingMethod, s.ServiceName, s.RealServers = v1alpha1.ForwardingMethodClusterProxy, "web", nil
}

// The service must stay unmarked, or kube-proxy would not find it.
func TestClusterProxyServiceIsLeftToKubeProxy(t *testing.T) {
	snapshot := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).With(useClusterProxy).Object())
	snapshot.Marked = true
	snapshot.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{{Namespace: "shop", Name: "web"}: {{Addr: snapshot.LocalNode.Source}}}
	desired, rejections := For(snapshot)
	if len(rejections) > 0 {
		t.Fatalf("rejections = %v, want none", rejections)
	}
	text, err := desired.State.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	const want = `guard 192.168.11.200
guard TCP 192.168.11.200:80
guard proxied TCP 192.168.11.200:80
address 192.168.11.200 dev dummy-lvs src 192.168.11.2
service TCP 192.168.11.200:80 wrr
`
	if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Errorf("the state (-want +got):\n%s", diff)
	}

	// kube-proxy in ipvs mode has added its own destination.
	service := serviceKey("192.168.11.200", 80, netstate.TCP)
	ours, theirs := destinationKey(service, "192.168.11.135"), destinationKey(service, "10.244.1.7")
	have := netstate.Observation{State: desired.State.Clone()}
	have.Services[service] = netstate.Service{Scheduler: "rr", PersistencePrefix: 32}
	have.Destinations[theirs] = netstate.Destination{Method: netstate.NAT, Weight: 1}
	have.Destinations[ours] = netstate.Destination{Method: netstate.DR, Weight: 1}
	state, memory, _ := evaluate(desired, have, func(health.Probe) health.Status { return health.Up }, Memory{}, spectest.Birth)
	if state.Services[service].Scheduler != "rr" || state.Destinations[theirs].Weight != 1 {
		t.Errorf("kube-proxy's entries changed to %+v", state)
	}
	if memory.QuorumLost[service] {
		t.Error("the quorum of a service without real servers is lost")
	}
	state, _, _ = evaluate(desired, have, func(health.Probe) health.Status { return health.Up }, memory, spectest.Birth.Add(time.Hour))
	if _, present := state.Destinations[ours]; present || state.Destinations[theirs].Weight != 1 {
		t.Errorf("destinations after an hour = %+v, want only those of kube-proxy", state.Destinations)
	}
}

func TestClusterProxyNeedsNothingFromAgents(t *testing.T) {
	snapshot := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).With(useClusterProxy).Object())
	snapshot.Pods = []Pod{{Name: types.NamespacedName{Namespace: "shop", Name: "web-1"}, UID: "1", Addresses: []netip.Addr{netip.MustParseAddr("192.168.11.77")}, Ready: true}}
	snapshot.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{{Namespace: "shop", Name: "web"}: {{Addr: snapshot.Pods[0].Addresses[0], Pod: "1", Ready: true, Serving: true}}}
	if vips := Preparations(snapshot)["1"]; len(vips) > 0 {
		t.Errorf("the pod gets VIPs %v, want none", vips)
	}
	if on := ForNode(snapshot, AgentView{Now: spectest.Birth, Health: func(health.Probe) health.Status { return health.Up }}); len(on.Services) > 0 {
		t.Errorf("the node forwards %v, want nothing", on.Services)
	}
}

func TestInternalClientsClusterProxyAddsOnlyAGuardEntry(t *testing.T) {
	want, _ := For(testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).Object()))
	want.State.Guard[netstate.GuardKey{VIP: netip.MustParseAddr("192.168.11.200"), Protocol: netstate.TCP, Port: 80, Internal: true}] = netstate.Present{}
	got, _ := For(testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) {
		s.InternalClients = v1alpha1.InternalClientsClusterProxy
	}).Object()))
	if ops := netstate.Diff(got.State, want.State); len(ops) > 0 {
		t.Errorf("the plan lacks %v", ops)
	}
}

func TestClusterProxyWithoutEndpoints(t *testing.T) {
	const vip = "192.168.11.200"
	pod := netip.MustParseAddr("10.244.1.7")
	withdraw := &v1alpha1.BGP{Withdraw: v1alpha1.WithdrawWhenUnavailable}
	withRange := func(r v1alpha1.BGPRange) *v1alpha1.BGP {
		r.Addresses = []v1alpha1.AddressRange{vip}
		return &v1alpha1.BGP{Withdraw: withdraw.Withdraw, Ranges: []v1alpha1.BGPRange{r}}
	}
	for name, tc := range map[string]struct {
		bgp       *v1alpha1.BGP
		endpoints []endpointslice.Endpoint
		want      bool
	}{
		"no endpoint":             {withdraw, nil, true},
		"unready":                 {withdraw, []endpointslice.Endpoint{{Addr: pod}}, true},
		"ready":                   {withdraw, []endpointslice.Endpoint{{Addr: pod}, {Addr: pod.Next(), Ready: true}}, false},
		"terminating but serving": {withdraw, []endpointslice.Endpoint{{Addr: pod, Serving: true, Terminating: true}}, false},
		"the other family":        {withdraw, []endpointslice.Endpoint{{Addr: netip.MustParseAddr("fd00::7"), Ready: true}}, true},
		"no BGP":                  {nil, nil, false},
		"no withdrawal":           {&v1alpha1.BGP{}, nil, false},
		"the range inherits":      {withRange(v1alpha1.BGPRange{}), nil, true},
		"the range opts out":      {withRange(v1alpha1.BGPRange{Withdraw: v1alpha1.WithdrawNever}), nil, false},
		"the range has no routes": {withRange(v1alpha1.BGPRange{Announce: v1alpha1.AnnounceL2}), nil, false},
	} {
		snapshot := testSnapshot(vip, spectest.NewServer("shop", "web", 0).With(useClusterProxy).Object())
		snapshot.Pool.Spec.BGP = tc.bgp
		snapshot.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{{Namespace: "shop", Name: "web"}: tc.endpoints}
		desired, _ := For(snapshot)
		if got := desired.Policy(serviceKey(vip, 80, netstate.TCP)); !got.Proxied || got.NoEndpoints != tc.want {
			t.Errorf("%s: policy = %+v, want NoEndpoints = %t", name, got, tc.want)
		}
	}
}
