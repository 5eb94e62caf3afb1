package plan

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// makePod returns a ready pod in namespace shop with the label app=web, on node-1. Its UID is its
// name.
func makePod(name string, addresses ...string) Pod {
	pod := Pod{
		Name: types.NamespacedName{Namespace: "shop", Name: name}, UID: types.UID(name), Node: "node-1",
		Labels: map[string]string{"app": "web"}, Annotations: map[string]string{}, Ready: true,
	}
	for _, address := range addresses {
		pod.Addresses = append(pod.Addresses, netip.MustParseAddr(address))
	}
	return pod
}

// endpointOf returns a ready endpoint that refers to the pod.
func endpointOf(pod *Pod, ports ...endpointslice.Port) endpointslice.Endpoint {
	return endpointslice.Endpoint{Addr: pod.Addresses[0], Pod: pod.UID, Ports: ports, Ready: true, Serving: true}
}

// endpointAt returns a ready endpoint without a pod.
func endpointAt(address string, ports ...endpointslice.Port) endpointslice.Endpoint {
	return endpointslice.Endpoint{Addr: netip.MustParseAddr(address), Ports: ports, Ready: true, Serving: true}
}

var http = endpointslice.Port{Name: "http", Protocol: netstate.TCP, Number: 80}

var webService = types.NamespacedName{Namespace: "shop", Name: "web"}

// prepareAll reports all VIPs of the tests as configured in every pod.
func prepareAll(s *Snapshot) {
	s.Prepared = map[types.UID]Preparation{}
	for _, pod := range s.Pods {
		s.Prepared[pod.UID] = Preparation{PodAddresses: pod.Addresses, VIPs: []netip.Addr{
			netip.MustParseAddr("192.168.11.200"), netip.MustParseAddr("192.168.11.201"), netip.MustParseAddr("192.168.11.202"),
			netip.MustParseAddr("fd00:11::200"),
		}}
	}
}

// podSnapshot has a VirtualServer that selects app=web, and the prepared pods.
func podSnapshot(pods ...Pod) Snapshot {
	s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).With(selectWeb).Object())
	s.Pods = pods
	prepareAll(&s)
	return s
}

func selectWeb(s *v1alpha1.VirtualServerSpec) {
	s.RealServers = nil
	s.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}
}

// serviceSnapshot has a VirtualServer for Service web, its endpoints, and the prepared pods.
func serviceSnapshot(pods []Pod, endpoints ...endpointslice.Endpoint) Snapshot {
	s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).With(nameWeb).Object())
	s.Pods = pods
	s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{webService: endpoints}
	prepareAll(&s)
	return s
}

func nameWeb(s *v1alpha1.VirtualServerSpec) {
	s.RealServers = nil
	s.ServiceName = "web"
}

// plannedServer summarizes one real server of 192.168.11.200:80/TCP.
type plannedServer struct {
	Server
	// Destination is the weight in Desired.State, or -1 if the server is not there.
	Destination int
	Unready     string
}

func planned(desired Desired, addr string) (plannedServer, bool) {
	key := destinationKey(testWeb, addr)
	server, shown := desired.Server(key)
	if !shown {
		key.Service.Marked = true
		server, shown = desired.Server(key)
	}
	if !shown {
		server = Server{}
	}
	p := plannedServer{Server: server, Destination: -1, Unready: desired.Unready[key]}
	if destination, ok := desired.State.Destinations[key]; ok {
		p.Destination = int(destination.Weight)
	}
	return p, shown
}

// mustPlan returns the plan and fails the test on any rejection.
func mustPlan(t *testing.T, s Snapshot) Desired {
	t.Helper()
	desired, rejections := For(s)
	if len(rejections) > 0 {
		t.Fatalf("rejections = %v, want none", rejections)
	}
	return desired
}

// routed is a Snapshot.Reach: 10.244.0.0/16 is behind a gateway, 192.168.11.100/30 on veths,
// 10.9.0.0/16 unreachable, 192.168.11.4 local, IPv6 unknown, and everything else on eth0.
func routed(addr netip.Addr) (Reach, bool) {
	switch {
	case addr.Is6():
		return Reach{}, false
	case netip.MustParsePrefix("10.244.0.0/16").Contains(addr):
		return Reach{Link: "eth0", Gateway: netip.MustParseAddr("192.168.11.31")}, true
	case netip.MustParsePrefix("10.9.0.0/16").Contains(addr):
		return Reach{}, true
	case addr == netip.MustParseAddr("192.168.11.4"):
		return Reach{Link: "lo", Local: true}, true
	case netip.MustParsePrefix("192.168.11.100/30").Contains(addr):
		return Reach{Link: "veth" + addr.String()[len("192.168.11."):]}, true
	default:
		return Reach{Link: "eth0"}, true
	}
}
