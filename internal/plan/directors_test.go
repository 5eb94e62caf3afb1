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
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// unmarked returns a copy of the plan with all marks removed.
func unmarked(d Desired) Desired {
	plain := newDesired(d.Key)
	plain.Links, plain.Local, plain.State.Addresses = d.Links, d.Local, d.State.Addresses
	for k := range d.State.Guard {
		k.Marked, k.Remote = false, false
		plain.State.Guard[k] = netstate.Present{}
	}
	service := func(k netstate.ServiceKey) netstate.ServiceKey {
		k.Marked = false
		return k
	}
	destination := func(k netstate.DestinationKey) netstate.DestinationKey {
		k.Service = service(k.Service)
		return k
	}
	rename(plain.State.Services, d.State.Services, service)
	rename(plain.Owners, d.Owners, service)
	rename(plain.Policies, d.Policies, service)
	rename(plain.State.Destinations, d.State.Destinations, destination)
	rename(plain.Unready, d.Unready, destination)
	rename(plain.Servers, d.Servers, destination)
	for k, checks := range d.Checks {
		plain.Checks[destination(k)] = checks
	}
	return plain
}

func rename[K comparable, V any](into, res map[K]V, name func(K) K) {
	for k, v := range res {
		into[name(k)] = v
	}
}

func TestForMarksServicesThatADirectorMayServe(t *testing.T) {
	hostNetwork := func(s *Snapshot) { s.Pods[0].HostNetwork = true }
	for name, tc := range map[string]struct {
		change func(*Snapshot)
		want   bool
	}{
		"no director": {change: func(*Snapshot) {}},
		"a listed real server is a director": {
			change: func(s *Snapshot) {
				*s = testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.3").Object())
			},
			want: true,
		},
		"a listed real server is this director": {
			change: func(s *Snapshot) {
				*s = testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.2").Object())
			},
			want: true,
		},
		"the sorry server is a director": {change: func(s *Snapshot) {
			s.VirtualServers[0].Spec.SorryServer = &v1alpha1.SorryServer{Address: "192.168.11.3"}
		}, want: true},
		"an endpoint is a director": {change: func(s *Snapshot) {
			*s = serviceSnapshot(nil, endpointAt("192.168.11.3", http))
		}, want: true},
		"a host-network pod": {change: hostNetwork, want: true},
		"a host-network endpoint": {change: func(s *Snapshot) {
			pod := makePod("web-1", "192.168.11.31")
			pod.HostNetwork = true
			*s = serviceSnapshot([]Pod{pod}, endpointOf(&pod, http))
		}, want: true},
		"a pod that is not selected": {change: func(s *Snapshot) {
			hostNetwork(s)
			s.Pods[0].Labels = nil
		}},
		"a pod of another namespace": {change: func(s *Snapshot) {
			hostNetwork(s)
			s.Pods[0].Name.Namespace = "blog"
		}},
		"a pod that has finished": {change: func(s *Snapshot) {
			hostNetwork(s)
			s.Pods[0].Finished = true
		}},
		"without the guard": {change: func(s *Snapshot) {
			hostNetwork(s)
			s.Pool.Spec.Guard = v1alpha1.GuardDisabled
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := podSnapshot(makePod("web-1", "192.168.11.101"), makePod("web-2", "192.168.11.102"))
			tc.change(&s)
			desired := mustPlan(t, s)
			want := testWeb
			want.Marked = tc.want
			if _, present := desired.State.Services[want]; !present || len(desired.State.Services) != 1 {
				t.Errorf("services = %v, want %s alone", desired.State.Services, want)
			}
			guard := netstate.GuardKey{VIP: want.Key.Addr, Protocol: netstate.TCP, Port: 80, Marked: true}
			if _, marks := desired.State.Guard[guard]; marks != tc.want {
				t.Errorf("the guard marks: %t, want %t", marks, tc.want)
			}
		})
	}
}

func TestForMarksOnlyTheAffectedVirtualServer(t *testing.T) {
	s := testSnapshot("192.168.11.200",
		spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.3").Object(),
		spectest.NewServer("shop", "alt", 1).WithPort(8080, v1alpha1.ProtocolTCP).Object())
	got := map[string]types.NamespacedName{}
	for service, owner := range mustPlan(t, s).Owners {
		got[service.String()] = owner
	}
	want := map[string]types.NamespacedName{
		"service marked TCP 192.168.11.200:80": {Namespace: "shop", Name: "web"},
		"service TCP 192.168.11.200:8080":      {Namespace: "shop", Name: "alt"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("services (-want +got):\n%s", diff)
	}
}

func TestForReachesDirectorsOnlyThroughTheAnnouncementInterface(t *testing.T) {
	for name, tc := range map[string]struct {
		reach  Reach
		reason string
	}{
		"by the announcement interface": {reach: Reach{Link: "eth0"}},
		"itself":                        {reach: Reach{Link: "lo", Local: true}},
		"by another interface":          {reach: Reach{Link: "eth1"}, reason: "NotAdjacent"},
		"by a gateway": {
			reach: Reach{Link: "eth0", Gateway: netip.MustParseAddr("192.168.11.1")}, reason: "NotAdjacent",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.3").Object())
			s.LocalNode.Reach = func(netip.Addr) (Reach, bool) { return tc.reach, true }
			got, shown := planned(mustPlan(t, s), "192.168.11.3")
			if !shown || got.Reason != tc.reason || (got.Destination < 0) != (tc.reason != "") {
				t.Errorf("the director is %+v, want reason %q", got, tc.reason)
			}
		})
	}
}

// Removing the destination would end its connections.
func TestForQuiescesAnUnreadyDirector(t *testing.T) {
	s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.2", "192.168.11.3").Object())
	s.UnreadyDirectors = map[string]string{"lb-1": "Starting", "lb-2": "Starting"}
	s.LocalNode.Reach = func(addr netip.Addr) (Reach, bool) {
		return Reach{Link: "eth0", Local: addr == s.LocalNode.Source}, true
	}
	desired := mustPlan(t, s)
	for addr, want := range map[string]struct {
		weight  int
		unready string
	}{
		"192.168.11.2": {1, ""},
		"192.168.11.3": {0, "director lb-2 is not ready: Starting"},
	} {
		if got, _ := planned(desired, addr); got.Unready != want.unready || got.Destination != want.weight {
			t.Errorf("%s is %+v, want it unready with %q and at weight %d", addr, got, want.unready, want.weight)
		}
	}
	have := netstate.Observation{State: desired.State.Clone()}
	weights := map[string]uint32{}
	state, _, _ := evaluate(desired, have, func(health.Probe) health.Status { return health.Up }, Memory{}, time.Now())
	for key, destination := range state.Destinations {
		weights[key.Addr.String()] = destination.Weight
	}
	if diff := cmp.Diff(map[string]uint32{"192.168.11.2": 1, "192.168.11.3": 0}, weights); diff != "" {
		t.Errorf("weights in the kernel (-want +got):\n%s", diff)
	}
}

func TestSnapshotMarkedRequiresTheGuard(t *testing.T) {
	for guard, want := range map[v1alpha1.GuardMode]bool{v1alpha1.GuardEnabled: true, v1alpha1.GuardDisabled: false} {
		s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).Object())
		s.Marked, s.Pool.Spec.Guard = true, guard
		for service := range mustPlan(t, s).State.Services {
			if service.Marked != want {
				t.Errorf("guard %s: marked %t", guard, service.Marked)
			}
		}
	}
}

func TestOnlyAUsersUDPServerOnThisNodeSetsTheDeviceUp(t *testing.T) {
	const own, other = "192.168.11.2", "192.168.11.3"
	listsOther := func(s *Snapshot) { s.VirtualServers[0].Spec.RealServers[0].Address = other }
	hostNetworkEndpoint := func(s *Snapshot) {
		pod := makePod("ntp", own)
		pod.HostNetwork, pod.Node = true, "lb-1"
		ports := s.VirtualServers[0].Spec.Ports
		*s = serviceSnapshot([]Pod{pod}, endpointOf(&pod))
		s.VirtualServers[0].Spec.Ports = ports
	}
	for name, tc := range map[string]struct {
		change func(*Snapshot)
		want   bool
	}{
		"this node":        {func(*Snapshot) {}, true},
		"another director": {listsOther, false},
		"only TCP":         {func(s *Snapshot) { s.VirtualServers[0].Spec.Ports[0].Protocol = v1alpha1.ProtocolTCP }, false},
		"the sorry server": {func(s *Snapshot) {
			listsOther(s)
			s.VirtualServers[0].Spec.SorryServer = &v1alpha1.SorryServer{Address: own}
		}, true},
		"beside a newer VirtualServer for TCP": {func(s *Snapshot) {
			s.VirtualServers = append(s.VirtualServers, spectest.NewServer("shop", "www", 0).Object())
		}, true},
		"a host-network pod": {hostNetworkEndpoint, true},
		"a Service's host-network pod": {func(s *Snapshot) {
			hostNetworkEndpoint(s)
			s.VirtualServers[0].Labels = map[string]string{v1alpha1.LabelService: "web"}
			s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{s.Key.Addr: {
				DirectorPoolName: "default", Holders: []v1alpha1.AddressHolder{{Namespace: "shop", Service: "web"}},
			}}
		}, false},
		"the API server's VIP": {func(s *Snapshot) {
			s.ControlPlane.Namespace, s.VirtualServers[0].Name = "shop", v1alpha1.ControlPlaneName
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).WithPort(123, v1alpha1.ProtocolUDP).WithRealServers(own).Object())
			tc.change(&s)
			s.LocalNode.Reach = func(addr netip.Addr) (Reach, bool) { return Reach{Link: "eth0", Local: addr.String() == own}, true }
			if got := mustPlan(t, s).DummyUp; got != tc.want {
				t.Errorf("DummyUp = %t, want %t", got, tc.want)
			}
		})
	}
}
