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
)

func leftToProxy(s *v1alpha1.VirtualServerSpec) {
	s.ForwardingMethod, s.ServiceName, s.RealServers = v1alpha1.ForwardingMethodClusterProxy, "web", nil
}

// TestAServiceThatIsLeftToTheClustersProxy has no real servers here, and nothing is marked: kube-proxy would not
// find what is.
func TestAServiceThatIsLeftToTheClustersProxy(t *testing.T) {
	snapshot := testSnapshot("192.168.11.200", makeServer("shop", "web", 0).spec(leftToProxy).obj())
	snapshot.Marked = true
	snapshot.Endpoints = map[types.NamespacedName][]Endpoint{{Namespace: "shop", Name: "web"}: {{Addr: snapshot.Source}}}
	desired, rejections := For(snapshot)
	if len(rejections) > 0 {
		t.Fatalf("it is refused: %v", rejections)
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

	// In its ipvs mode kube-proxy has put its own into the service.
	service := serviceKey("192.168.11.200", 80, netstate.TCP)
	ours, theirs := destinationKey(service, "192.168.11.135"), destinationKey(service, "10.244.1.7")
	have := netstate.Observation{State: desired.State.Clone()}
	have.Services[service] = netstate.Service{Scheduler: "rr", PersistencePrefix: 32}
	have.Destinations[theirs] = netstate.Destination{Method: netstate.NAT, Weight: 1}
	have.Destinations[ours] = netstate.Destination{Method: netstate.DR, Weight: 1}
	state, memory, _ := Want(desired, have, func(health.Probe) health.Status { return health.Up }, Memory{}, birth)
	if state.Services[service].Scheduler != "rr" || state.Destinations[theirs].Weight != 1 {
		t.Errorf("what is kube-proxy's becomes %+v", state)
	}
	if memory.Lost[service] {
		t.Error("the quorum of a service without real servers is lost")
	}
	state, _, _ = Want(desired, have, func(health.Probe) health.Status { return health.Up }, memory, birth.Add(time.Hour))
	if _, there := state.Destinations[ours]; there || state.Destinations[theirs].Weight != 1 {
		t.Errorf("an hour later the destinations are %+v, want kube-proxy's alone", state.Destinations)
	}
}

// TestNoPodIsPreparedForTheClustersProxy, and no node hands on to one.
func TestNoPodIsPreparedForTheClustersProxy(t *testing.T) {
	snapshot := testSnapshot("192.168.11.200", makeServer("shop", "web", 0).spec(leftToProxy).obj())
	snapshot.Pods = []Pod{{Name: types.NamespacedName{Namespace: "shop", Name: "web-1"}, UID: "1", Addresses: []netip.Addr{netip.MustParseAddr("192.168.11.77")}, Ready: true}}
	snapshot.Endpoints = map[types.NamespacedName][]Endpoint{{Namespace: "shop", Name: "web"}: {{Addr: snapshot.Pods[0].Addresses[0], Pod: "1", Ready: true, Serving: true}}}
	if vips := Preparations(snapshot)["1"]; len(vips) > 0 {
		t.Errorf("the pod is to have %v", vips)
	}
	if on := HandsOn(snapshot, Seen{Now: birth, Health: func(health.Probe) health.Status { return health.Up }}); len(on.Services) > 0 {
		t.Errorf("a node hands on %v", on.Services)
	}
}

// TestInternalClientsAloneAreLeftToTheClustersProxy: IPVS serves the others as before.
func TestInternalClientsAloneAreLeftToTheClustersProxy(t *testing.T) {
	want, _ := For(testSnapshot("192.168.11.200", makeServer("shop", "web", 0).obj()))
	want.State.Guard[netstate.GuardKey{VIP: netip.MustParseAddr("192.168.11.200"), Protocol: netstate.TCP, Port: 80, Internal: true}] = netstate.Present{}
	got, _ := For(testSnapshot("192.168.11.200", makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) {
		s.InternalClients = v1alpha1.InternalClientsClusterProxy
	}).obj()))
	if ops := netstate.Diff(got.State, want.State); len(ops) > 0 {
		t.Errorf("the plan lacks %v", ops)
	}
}
