package plan

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestPreparations(t *testing.T) {
	both := spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.200", "fd00:11::200").With(selectWeb)
	for name, tc := range map[string]struct {
		change func(*Snapshot)
		pod    Pod
		// want is nil if the result must omit the pod.
		want []string
	}{
		"one family":                            {pod: makePod("p", "192.168.11.101"), want: []string{"192.168.11.200"}},
		"both families":                         {pod: makePod("p", "fd00:11::101", "192.168.11.101"), want: []string{"192.168.11.200", "fd00:11::200"}},
		"both families while it has no address": {pod: makePod("p"), want: []string{"192.168.11.200", "fd00:11::200"}},
		"unready": {
			pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pods[0].Ready = false }, want: []string{"192.168.11.200"},
		},
		"terminating": {
			pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pods[0].Terminating = true }, want: []string{"192.168.11.200"},
		},
		"invalid annotation": {
			pod:    makePod("p", "192.168.11.101"),
			change: func(s *Snapshot) { s.Pods[0].Annotations["lvs-operator.io/weight"] = "x" }, want: []string{"192.168.11.200"},
		},
		"finished":             {pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pods[0].Finished = true }},
		"not selected":         {pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pods[0].Labels = nil }},
		"in another namespace": {pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pods[0].Name.Namespace = "blog" }},
		"in a director's host network": {
			pod: makePod("p", "192.168.11.3"), change: func(s *Snapshot) { s.Pods[0].HostNetwork = true }, want: []string{},
		},
		"in a director's host network, without an address yet": {
			pod: makePod("p"), change: func(s *Snapshot) { s.Pods[0].HostNetwork, s.Pods[0].Node = true, "lb-2" }, want: []string{},
		},
		"in the network of another node": {
			pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pods[0].HostNetwork = true }, want: []string{"192.168.11.200"},
		},
		"rejected VirtualServer": {
			pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.VirtualServers[0].Spec.Scheduler = "best" }, want: []string{},
		},
		"missing pool": {
			pod: makePod("p", "192.168.11.101"), change: func(s *Snapshot) { s.Pool = nil }, want: []string{},
		},
		"terminating VirtualServer": {
			pod: makePod("p", "192.168.11.101"),
			change: func(s *Snapshot) {
				s.VirtualServers[0] = spectest.Deleting(spectest.NewServer("shop", "web", 0).With(selectWeb)).Object()
			},
		},
		"several VirtualServers": {
			pod: makePod("p", "192.168.11.101"),
			change: func(s *Snapshot) {
				s.VirtualServers = append(
					s.VirtualServers,
					spectest.NewServer("shop", "late", 3).With(selectWeb).Object(), // in conflict with the first
					spectest.NewServer("shop", "alt", 2).WithPort(8080, v1alpha1.ProtocolTCP).WithAddresses("192.168.11.200").With(selectWeb).Object(),
					spectest.NewServer("shop", "old", -1).WithPort(81, v1alpha1.ProtocolTCP).WithAddresses("192.168.11.202", "192.168.11.201").With(selectWeb).Object(),
				)
			},
			want: []string{"192.168.11.200", "192.168.11.201", "192.168.11.202"},
		},
		"unready endpoint": {
			pod: makePod("p", "192.168.11.101"),
			change: func(s *Snapshot) {
				useServiceOnly(s)
				s.Endpoints[webService] = []endpointslice.Endpoint{{Addr: s.Pods[0].Addresses[0], Pod: "p"}}
			},
			want: []string{"192.168.11.200"},
		},
		"endpoint with another address": {
			pod: makePod("p", "192.168.11.101"),
			change: func(s *Snapshot) {
				useServiceOnly(s)
				s.Endpoints[webService] = []endpointslice.Endpoint{{Addr: netip.MustParseAddr("192.168.11.102"), Pod: "p"}}
			},
		},
		"endpoint in another namespace": {
			pod: makePod("p", "192.168.11.101"),
			change: func(s *Snapshot) {
				useServiceOnly(s)
				s.Pods[0].Name.Namespace = "blog"
				s.Endpoints[webService] = []endpointslice.Endpoint{{Addr: s.Pods[0].Addresses[0], Pod: "p"}}
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := testSnapshot("192.168.11.200", both.Object())
			s.Pods = []Pod{tc.pod}
			if tc.change != nil {
				tc.change(&s)
			}
			vips, found := Preparations(s)["p"]
			if found != (tc.want != nil) {
				t.Fatalf("pod is in the result: %t, want %t", found, tc.want != nil)
			}
			got := []string{}
			for _, vip := range vips {
				got = append(got, vip.String())
			}
			if diff := cmp.Diff(tc.want, got); found && diff != "" {
				t.Errorf("VIPs (-want +got):\n%s", diff)
			}
		})
	}
}

// useServiceOnly replaces the first VirtualServer's podSelector with Service web.
func useServiceOnly(s *Snapshot) {
	spec := &s.VirtualServers[0].Spec
	spec.PodSelector, spec.ServiceName = nil, "web"
	s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{}
}

func TestPreparationsSatisfyTheDirectorsPlan(t *testing.T) {
	pod := makePod("p", "192.168.11.101")
	s := testSnapshot("192.168.11.200",
		spectest.NewServer("shop", "a", 0).WithAddresses("192.168.11.200", "192.168.11.201").With(selectWeb).Object(),
		spectest.NewServer("shop", "b", 1).WithAddresses("192.168.11.201", "192.168.11.202").WithPort(81, v1alpha1.ProtocolTCP).With(nameWeb).Object(),
	)
	s.Pods = []Pod{pod}
	s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{webService: {endpointOf(&pod, endpointslice.Port{Protocol: http.Protocol, Number: 81})}}
	s.Prepared = map[types.UID]Preparation{}
	for uid, vips := range Preparations(s) {
		s.Prepared[uid] = Preparation{PodAddresses: pod.Addresses, VIPs: vips}
	}
	for vip, want := range map[string]int{"192.168.11.200": 1, "192.168.11.201": 2, "192.168.11.202": 1} {
		s.Key.Addr = netip.MustParseAddr(vip)
		if desired := mustPlan(t, s); len(desired.State.Destinations) != want {
			t.Errorf("%d destinations for %s, want %d: %v", len(desired.State.Destinations), vip, want, desired.Servers)
		}
	}
}
