package plan

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestForEndpointsThatArePods(t *testing.T) {
	serving := plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Enabled"}, Destination: 1}
	leaving := plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Disabled"}, Destination: -1}
	unknownPod := plannedServer{Server: Server{Weight: 1, State: "Enabled", Reason: "PodNotUsable"}, Destination: -1}
	endpoint := func(change func(*endpointslice.Endpoint)) func(*Snapshot) {
		return func(s *Snapshot) { change(&s.Endpoints[webService][0]) }
	}
	for name, tc := range map[string]struct {
		change  func(*Snapshot)
		want    plannedServer
		wantWhy string
	}{
		"ready": {want: serving},
		"the slice decides readiness": {
			change: func(s *Snapshot) { s.Pods[0].Ready = false }, want: serving,
		},
		"not ready": {
			change: endpoint(func(e *endpointslice.Endpoint) { e.Ready = false }),
			want:   plannedServer{Server: serving.Server, Destination: 1, Unready: "its Service endpoint is not ready"},
		},
		"terminating, and not ready, and serving": {
			change: endpoint(func(e *endpointslice.Endpoint) { e.Ready, e.Terminating = false, true }),
			want:   leaving, wantWhy: "its Service endpoint is terminating",
		},
		"terminating and published as ready": {
			change: endpoint(func(e *endpointslice.Endpoint) { e.Terminating = true }),
			want:   leaving, wantWhy: "its Service endpoint is terminating",
		},
		"its pod is terminating": {
			change: func(s *Snapshot) { s.Pods[0].Terminating = true },
			want:   leaving, wantWhy: "its pod is terminating",
		},
		"it has the pod's weight": {
			change: func(s *Snapshot) { s.Pods[0].Annotations["lvs-operator.io/weight"] = "7" },
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 7, State: "Enabled"}, Destination: 7},
		},
		"it is drained with its node": {
			change: func(s *Snapshot) { s.NodeObjects.States = map[string]string{"node-1": "Drained"} },
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Drained"}}, wantWhy: "drained by an annotation on node node-1",
		},
		"it needs no allow rule": {
			change: func(s *Snapshot) { s.Pool.Spec.Allow[0].RealServers = nil }, want: serving,
		},
		"it waits for the agent": {
			change: func(s *Snapshot) { s.Prepared = nil },
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Enabled", Reason: "NotPrepared"}, Destination: -1},
		},
		"no pod has that UID": {
			change: endpoint(func(e *endpointslice.Endpoint) { e.Pod = "web-0" }), want: unknownPod,
		},
		"the pod has finished":            {change: func(s *Snapshot) { s.Pods[0].Finished = true }, want: unknownPod},
		"the pod has another address":     {change: func(s *Snapshot) { s.Pods[0].Addresses[0] = netip.MustParseAddr("192.168.11.109") }, want: unknownPod},
		"the pod is in another namespace": {change: func(s *Snapshot) { s.Pods[0].Name.Namespace = "blog" }, want: unknownPod},
		"duplicate entries are merged": {
			change: func(s *Snapshot) {
				s.Endpoints[webService] = append(s.Endpoints[webService], s.Endpoints[webService][0])
			}, want: serving,
		},
		"duplicate entries, one not ready": {
			change: func(s *Snapshot) {
				again := s.Endpoints[webService][0]
				again.Ready = false
				s.Endpoints[webService] = append(s.Endpoints[webService], again)
			},
			want: plannedServer{Server: serving.Server, Destination: 1, Unready: "its Service endpoint is not ready"},
		},
		"duplicate entries, one terminating": {
			change: func(s *Snapshot) {
				again := s.Endpoints[webService][0]
				again.Terminating = true
				s.Endpoints[webService] = append([]endpointslice.Endpoint{again}, s.Endpoints[webService]...)
			},
			want: leaving, wantWhy: "its Service endpoint is terminating",
		},
		"also selected: the pod's readiness counts": {
			change: func(s *Snapshot) {
				selectWeb(&s.VirtualServers[0].Spec)
				s.Pods[0].Ready = false
			}, want: plannedServer{Server: serving.Server, Destination: 1, Unready: "its pod is not ready"},
		},
		"also selected: the slice is ignored": {
			change: func(s *Snapshot) {
				selectWeb(&s.VirtualServers[0].Spec)
				s.Endpoints[webService][0].Ready = false
				s.Endpoints[webService][0].Ports = nil
			}, want: serving,
		},
	} {
		t.Run(name, func(t *testing.T) {
			pods := []Pod{makePod("web-1", "192.168.11.101"), makePod("web-2", "192.168.11.102")}
			pods[1].Node = "node-2"
			s := serviceSnapshot(pods, endpointOf(&pods[0], http), endpointOf(&pods[1], http))
			if tc.change != nil {
				tc.change(&s)
			}
			desired := mustPlan(t, s)
			tc.want.Why = tc.wantWhy
			got, _ := planned(desired, "192.168.11.101")
			got.Message = ""
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("web-1 (-want +got):\n%s", diff)
			}
			if name == "it waits for the agent" {
				return
			}
			if other, _ := planned(desired, "192.168.11.102"); other.Destination != 1 {
				t.Errorf("web-2 = %+v, want it unaffected by web-1", other)
			}
		})
	}
}

func TestForEndpointsWithoutPods(t *testing.T) {
	serving := plannedServer{Server: Server{Weight: 1, State: "Enabled"}, Destination: 1}
	excluded := func(reason string) plannedServer {
		return plannedServer{Server: Server{Weight: 1, State: "Enabled", Reason: reason}, Destination: -1}
	}
	for name, tc := range map[string]struct {
		address     string
		change      func(*Snapshot)
		want        plannedServer
		wantMessage string
	}{
		"allowed by the pool, without an agent": {address: "192.168.11.150", want: serving},
		"not allowed by the pool": {
			address: "10.0.0.5", want: excluded("RealServerNotAllowed"),
			wantMessage: `DirectorPool "default" does not allow endpoint 10.0.0.5 in namespace shop`,
		},
		"a director": {address: "192.168.11.3", want: serving},
		"a director, without the guard": {
			address: "192.168.11.3", change: func(s *Snapshot) { s.Pool.Spec.Guard = v1alpha1.GuardDisabled },
			want: excluded("RealServerIsDirector"), wantMessage: "endpoint 192.168.11.3 is director lb-2",
		},
		"a VIP":              {address: "192.168.11.200", want: excluded("RealServerNotAllowed"), wantMessage: "endpoint 192.168.11.200 is a VIP of this VirtualServer"},
		"a loopback address": {address: "127.0.0.1", want: excluded("RealServerNotAllowed"), wantMessage: "not a global unicast address"},
		"the sorry server": {
			address: "192.168.11.150",
			change: func(s *Snapshot) {
				s.VirtualServers[0].Spec.SorryServer = &v1alpha1.SorryServer{Address: "192.168.11.150"}
			},
			want: excluded("RealServerNotAllowed"), wantMessage: "endpoint 192.168.11.150 is also the sorry server",
		},
		"the node's own address": {
			address: "192.168.11.4", change: func(s *Snapshot) { s.LocalNode.Reach = routed },
			want: excluded("RealServerIsDirector"), wantMessage: "192.168.11.4 is an address of the director's own node",
		},
		"not ready": {
			address: "192.168.11.150", change: func(s *Snapshot) { s.Endpoints[webService][0].Ready = false },
			want: plannedServer{Server: serving.Server, Destination: 1, Unready: "its Service endpoint is not ready"},
		},
		"drained by the VirtualServer": {
			address: "192.168.11.150",
			change: func(s *Snapshot) {
				s.VirtualServers[0].Annotations = map[string]string{"lvs-operator.io/drained-servers": "192.168.11.150"}
			},
			want: plannedServer{Server: Server{Weight: 1, State: "Drained", Why: "drained by an annotation on the VirtualServer"}},
		},
		"a selected pod with the address takes precedence": {
			address: "192.168.11.101",
			change: func(s *Snapshot) {
				selectWeb(&s.VirtualServers[0].Spec)
				s.VirtualServers[0].Spec.ServiceName = "web"
				s.Pods = []Pod{makePod("web-1", "192.168.11.101")}
			},
			want: plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Enabled", Reason: "NotPrepared"}, Destination: -1}, wantMessage: "has not reported this pod",
		},
		"the spec takes precedence over an endpoint": {
			address: "192.168.11.135",
			change: func(s *Snapshot) {
				weight := int32(9)
				s.VirtualServers[0].Spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135", Weight: &weight}}
				s.Endpoints[webService][0].Ports = nil
				s.Endpoints[webService][0].Terminating = true
			},
			want: plannedServer{Server: Server{Weight: 9, State: "Enabled"}, Destination: 9},
		},
		"the spec takes precedence over a pod": {
			address: "192.168.11.135",
			change: func(s *Snapshot) {
				s.VirtualServers[0].Spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}}
				pod := makePod("web-1", "192.168.11.135")
				pod.Terminating, pod.Annotations["lvs-operator.io/weight"] = true, "x"
				s.Pods = []Pod{pod}
				s.Endpoints[webService][0].Pod = pod.UID
			},
			want: serving,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := serviceSnapshot(nil, endpointAt(tc.address, http), endpointAt("192.168.11.151", http))
			if tc.change != nil {
				tc.change(&s)
			}
			desired := mustPlan(t, s)
			got, _ := planned(desired, tc.address)
			if !strings.Contains(got.Message, tc.wantMessage) || (got.Message == "") != (tc.want.Reason == "") {
				t.Errorf("message = %q, want it to contain %q", got.Message, tc.wantMessage)
			}
			got.Message = ""
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("the endpoint (-want +got):\n%s", diff)
			}
			if other, _ := planned(desired, "192.168.11.151"); other.Destination != 1 {
				t.Errorf("the other endpoint = %+v, want it in service", other)
			}
		})
	}
}

func TestForEndpointsOfOtherServicesAndFamilies(t *testing.T) {
	s := serviceSnapshot(nil, endpointAt("fd00:11::150", http), endpointslice.Endpoint{Ready: true})
	s.Endpoints[types.NamespacedName{Namespace: "shop", Name: "db"}] = []endpointslice.Endpoint{endpointAt("192.168.11.150", http)}
	s.Endpoints[types.NamespacedName{Namespace: "blog", Name: "web"}] = []endpointslice.Endpoint{endpointAt("192.168.11.151", http)}
	if desired := mustPlan(t, s); len(desired.Servers) > 0 {
		t.Errorf("servers = %v, want none", desired.Servers)
	}
}

func TestForServicePorts(t *testing.T) {
	tcp := func(name string, number uint16) endpointslice.Port {
		return endpointslice.Port{Name: name, Protocol: netstate.TCP, Number: number}
	}
	udp := endpointslice.Port{Protocol: netstate.UDP, Number: 80}
	for name, tc := range map[string]struct {
		port  v1alpha1.Port
		ports []endpointslice.Port
		// wantMessage is empty if the endpoint is a destination.
		wantMessage string
	}{
		"by number":                        {port: v1alpha1.Port{Port: 80}, ports: []endpointslice.Port{tcp("", 80)}},
		"by number, though it has a name":  {port: v1alpha1.Port{Port: 80}, ports: []endpointslice.Port{tcp("metrics", 9090), tcp("http", 80)}},
		"by name":                          {port: v1alpha1.Port{Port: 80, Name: "http"}, ports: []endpointslice.Port{tcp("http", 80), tcp("alt", 8080)}},
		"by number if the name is missing": {port: v1alpha1.Port{Port: 80, Name: "http"}, ports: []endpointslice.Port{tcp("web", 80)}},
		"all ports":                        {port: v1alpha1.Port{Port: 80}, ports: []endpointslice.Port{tcp("", 0)}},
		"all ports, by name":               {port: v1alpha1.Port{Port: 80, Name: "http"}, ports: []endpointslice.Port{tcp("http", 0)}},
		"by number if the name has another protocol": {port: v1alpha1.Port{Port: 80, Name: "http"}, ports: []endpointslice.Port{{Name: "http", Protocol: netstate.UDP, Number: 81}, tcp("web", 80)}},
		"another number": {
			port: v1alpha1.Port{Port: 80}, ports: []endpointslice.Port{tcp("http", 8080)},
			wantMessage: "the Service targets port 8080/TCP (http), but clients connect to 80/TCP",
		},
		"the name takes precedence over the number": {
			port: v1alpha1.Port{Port: 80, Name: "http"}, ports: []endpointslice.Port{tcp("alt", 80), tcp("http", 8080)},
			wantMessage: "the Service targets port 8080/TCP (http), but",
		},
		"several others, in order": {
			port: v1alpha1.Port{Port: 80}, ports: []endpointslice.Port{tcp("b", 8081), tcp("a", 8080), tcp("b", 8081)},
			wantMessage: "port 8080/TCP (a) or 8081/TCP (b), but clients",
		},
		"another protocol": {
			port: v1alpha1.Port{Port: 80}, ports: []endpointslice.Port{udp},
			wantMessage: "the Service has no TCP port, but clients connect to 80/TCP",
		},
		"matching protocol": {port: v1alpha1.Port{Port: 80, Protocol: "UDP"}, ports: []endpointslice.Port{tcp("", 81), udp}},
		"none":              {port: v1alpha1.Port{Port: 80}, wantMessage: "the Service has no TCP port"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serviceSnapshot(nil, endpointAt("192.168.11.150", tc.ports...))
			s.VirtualServers[0].Spec.Ports = []v1alpha1.Port{tc.port}
			s.VirtualServers[0].Spec.HealthChecks = []v1alpha1.HealthCheck{{}}
			s.Endpoints[webService][0].Ready = false
			desired := mustPlan(t, s)
			protocol := map[bool]netstate.Protocol{false: netstate.TCP, true: netstate.UDP}[tc.port.Protocol == v1alpha1.ProtocolUDP]
			key := destinationKey(serviceKey("192.168.11.200", 80, protocol), "192.168.11.150")
			server := desired.Servers[key]
			_, present := desired.State.Destinations[key]
			if present != (tc.wantMessage == "") || !strings.Contains(server.Message, tc.wantMessage) {
				t.Errorf("is a destination: %t, %+v, want message %q", present, server, tc.wantMessage)
			}
			if !present && (server.Reason != "ServicePortMismatch" || len(desired.Checks) > 0 || len(desired.Unready) > 0) {
				t.Errorf("%+v with %d checks and %d unready, want it fully excluded", server, len(desired.Checks), len(desired.Unready))
			}
		})
	}
}

func TestForMatchesServicePortsIndependently(t *testing.T) {
	s := serviceSnapshot(nil, endpointAt("192.168.11.150", http), endpointAt("192.168.11.150", endpointslice.Port{Name: "tls", Protocol: netstate.TCP, Number: 8443}))
	s.VirtualServers[0].Spec.Ports = []v1alpha1.Port{{Name: "http", Port: 80}, {Name: "tls", Port: 443}}
	desired := mustPlan(t, s)
	want := map[netstate.DestinationKey]netstate.Destination{
		destinationKey(testWeb, "192.168.11.150"): {Method: netstate.DR, Weight: 1},
	}
	if diff := cmp.Diff(want, desired.State.Destinations, byValue...); diff != "" {
		t.Errorf("destinations (-want +got):\n%s", diff)
	}
	if tls := desired.Servers[destinationKey(serviceKey("192.168.11.200", 443, netstate.TCP), "192.168.11.150")]; tls.Reason != "ServicePortMismatch" {
		t.Errorf("on port 443: %+v, want ServicePortMismatch", tls)
	}
}

func TestForAdjacency(t *testing.T) {
	far, near, here := makePod("far", "10.244.31.5"), makePod("near", "192.168.11.110"), makePod("here", "192.168.11.101")
	s := podSnapshot(far, near, here)
	spec := &s.VirtualServers[0].Spec
	spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}, {Address: "10.9.0.1"}, {Address: "192.168.11.4"}}
	s.Pool.Spec.Allow[0].RealServers = append(s.Pool.Spec.Allow[0].RealServers, "10.9.0.0/16")
	requested := map[netip.Addr]int{}
	s.LocalNode.Reach = func(addr netip.Addr) (Reach, bool) {
		requested[addr]++
		return routed(addr)
	}
	spec.Ports = append(spec.Ports, v1alpha1.Port{Port: 443})
	s.VirtualServers = append(s.VirtualServers, spectest.NewServer("shop", "alt", 1).WithPort(8080, v1alpha1.ProtocolTCP).With(selectWeb).Object())
	desired := mustPlan(t, s)
	for address, want := range map[string]string{
		"192.168.11.135": "", "192.168.11.110": "", "192.168.11.101": "",
		"10.244.31.5":  "NotAdjacent 10.244.31.5 is behind gateway 192.168.11.31, but direct routing requires a directly connected network; use forwardingMethod Node to reach the pod through its node",
		"10.9.0.1":     "NotAdjacent the director has no route to 10.9.0.1; direct routing requires a directly connected network",
		"192.168.11.4": "RealServerIsDirector 192.168.11.4 is an address of the director's own node; use the address that its Director reports in status.address or status.ipv6Address",
	} {
		got, shown := planned(desired, address)
		if text := strings.TrimSpace(got.Reason + " " + got.Message); !shown || text != want || (got.Destination >= 0) != (want == "") {
			t.Errorf("%s: destination %d, %q, want %q", address, got.Destination, text, want)
		}
	}
	if diff := cmp.Diff([]string{"veth101"}, desired.Links); diff != "" {
		t.Errorf("links (-want +got):\n%s", diff)
	}
	for addr, times := range requested {
		if times > 1 {
			t.Errorf("%d route lookups for %s, want 1", times, addr)
		}
	}
}

func TestForKeepsTheLinksOfPendingAndRemovedPods(t *testing.T) {
	s := podSnapshot(makePod("b", "192.168.11.102"), makePod("a", "192.168.11.101"), makePod("c", "192.168.11.103"))
	s.Pods[0].Terminating = true
	s.Pods[2].Annotations["lvs-operator.io/state"] = "Disabled"
	delete(s.Prepared, "a")
	s.LocalNode.Reach = routed
	if diff := cmp.Diff([]string{"veth101", "veth102", "veth103"}, mustPlan(t, s).Links); diff != "" {
		t.Errorf("links (-want +got):\n%s", diff)
	}
}
