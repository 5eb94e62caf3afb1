package conditions

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestReadyMessage(t *testing.T) {
	const service = "192.168.11.200:80/TCP"
	up := func(addr string, weight uint32) member { return member{addr: addr, weight: weight, health: health.Up} }
	down := func(addr string) member { return member{addr: addr, weight: 1, health: health.Down} }
	out := func(addr, reason, message string) member {
		return member{addr: addr, weight: 1, reason: reason, message: message}
	}
	sorry := plan.Policy{Scale: 1, Quorum: 2, Sorry: netip.MustParseAddr("192.168.11.150")}
	for name, tc := range map[string]struct {
		source  func(*v1alpha1.VirtualServerSpec)
		policy  plan.Policy
		members []member
		late    bool // the sorry server is not in the kernel yet
		want    string
		message string
	}{
		"a selector that selects nothing": {
			want: "False NoRealServers", message: service + " has no real servers: podSelector matches no pod with an IPv4 address",
		},
		"a Service without endpoints": {
			source: func(s *v1alpha1.VirtualServerSpec) { s.PodSelector, s.ServiceName = nil, "web" },
			want:   "False NoRealServers", message: service + " has no real servers: Service web has no endpoints with an IPv4 address",
		},
		"both": {
			source: func(s *v1alpha1.VirtualServerSpec) { s.ServiceName = "web" },
			want:   "False NoRealServers",
			message: service + " has no real servers: podSelector matches no pod with an IPv4 address, " +
				"Service web has no endpoints with an IPv4 address",
		},
		"an empty list": {
			source: func(s *v1alpha1.VirtualServerSpec) { s.PodSelector = nil },
			want:   "False NoRealServers", message: service + " has no real servers: spec.realServers is empty",
		},
		"all are being deleted": {
			members: []member{{addr: "10.0.0.1", weight: 1, state: "Disabled", draining: true}},
			want:    "False NoRealServers", message: service + " has no enabled real server with a weight above 0; check the servers' state and weight",
		},
		"none is prepared": {
			members: []member{out("10.0.0.2", "NotPrepared", "no agent on node b"), out("10.0.0.1", "NotPrepared", "no agent on node a")},
			want:    "False NotPrepared", message: "all real servers of " + service + " are excluded, for example 10.0.0.1: no agent on node a",
		},
		"none is adjacent": {
			members: []member{out("10.0.0.1", "NotAdjacent", "behind 10.1.1.1")},
			want:    "False NotAdjacent", message: "all real servers of " + service + " are excluded, for example 10.0.0.1: behind 10.1.1.1",
		},
		"another port": {
			members: []member{out("10.0.0.1", "ServicePortMismatch", "")},
			want:    "False ServicePortMismatch", message: "all real servers of " + service + " are excluded, for example 10.0.0.1: ServicePortMismatch",
		},
		"excluded and drained": {
			members: []member{{addr: "10.0.0.1", weight: 1, state: "Drained", reason: "NotPrepared"}},
			want:    "False NoRealServers", message: service + " has no enabled real server with a weight above 0; check the servers' state and weight",
		},
		"for different reasons": {
			members: []member{out("10.0.0.1", "NotPrepared", "waits"), down("10.0.0.2"), out("10.0.0.3", "NotAdjacent", "")},
			want:    "False AllRealServersDown",
			message: "all real servers of " + service + " are down or excluded (1 down, 1 NotAdjacent, 1 NotPrepared), for example 10.0.0.1: waits",
		},
		"the others are down": {
			members: []member{out("10.0.0.1", "NotPrepared", "waits"), down("10.0.0.2")},
			want:    "False AllRealServersDown",
			message: "all real servers of " + service + " are down or excluded (1 down, 1 NotPrepared), for example 10.0.0.1: waits",
		},
		"some are excluded": {
			members: []member{out("10.0.0.1", "NotPrepared", "waits"), up("10.0.0.2", 1)},
			want:    "True Ready", message: "1 of 2 real servers are receiving new connections",
		},
		"excluded or unknown": {
			members: []member{out("10.0.0.1", "NotPrepared", "waits"), {addr: "10.0.0.2", weight: 1}},
			want:    "Unknown Pending", message: "waiting for the first health check results of " + service,
		},
		"no pod is ready": {
			members: []member{{addr: "10.0.0.1", pod: "web-1", weight: 1, health: health.Up, unready: "not ready"}},
			want:    "False AllRealServersDown", message: "all real servers of " + service + " are down (see status.realServers)",
		},
		"all are down and the sorry server is active": {
			policy: sorry, members: []member{down("10.0.0.1")},
			want: "False AllRealServersDown", message: "all real servers of " + service + " are down (see status.realServers); new connections go to the sorry server 192.168.11.150",
		},
		"the quorum is lost and the sorry server is active": {
			policy: sorry, members: []member{up("10.0.0.1", 1), {addr: "10.0.0.2", weight: 2, health: health.Down}},
			want:    "False QuorumLost",
			message: service + " has a healthy weight of 1 out of 3, and its quorum is 2; new connections go to the sorry server 192.168.11.150",
		},
		"the sorry server is not programmed yet": {
			policy: sorry, members: []member{up("10.0.0.1", 1), down("10.0.0.2")}, late: true,
			want:    "False QuorumLost",
			message: service + " has a healthy weight of 1 out of 2, and its quorum is 2; the sorry server 192.168.11.150 is not programmed yet",
		},
		"the quorum is lost without a sorry server": {
			policy: plan.Policy{Quorum: 2, Scale: 1}, members: []member{up("10.0.0.1", 1), down("10.0.0.2")},
			want: "False QuorumLost", message: service + " has a healthy weight of 1 out of 2, and its quorum is 2",
		},
		"weights are unscaled": {
			policy:  plan.Policy{Quorum: 300, Scale: 100},
			members: []member{{addr: "10.0.0.1", weight: 2, health: health.Up, kernel: 17}, {addr: "10.0.0.2", weight: 2, health: health.Down}},
			want:    "False QuorumLost", message: service + " has a healthy weight of 2 out of 4, and its quorum is 3",
		},
		"the quorum is rounded up": {
			policy:  plan.Policy{Quorum: 150, Scale: 100},
			members: []member{up("10.0.0.1", 1), down("10.0.0.2"), down("10.0.0.3")},
			want:    "False QuorumLost", message: service + " has a healthy weight of 1 out of 3, and its quorum is 2",
		},
		"the quorum is lost and some are excluded": {
			policy:  plan.Policy{Quorum: 2, Scale: 1},
			members: []member{up("10.0.0.1", 1), down("10.0.0.2"), out("10.0.0.3", "NotPrepared", "no agent"), out("10.0.0.4", "NotAdjacent", "")},
			want:    "False QuorumLost",
			message: service + " has a healthy weight of 1 out of 2, and its quorum is 2; 2 real servers are excluded, for example 10.0.0.3: no agent",
		},
		"the quorum waits for check results": {
			policy: plan.Policy{Quorum: 2, Scale: 1}, members: []member{up("10.0.0.1", 1), {addr: "10.0.0.2", weight: 1}},
			want:    "Unknown Pending",
			message: service + " has a healthy weight of 1 out of 2, and its quorum is 2; waiting for the first health checks of other real servers",
		},
		"no check results yet": {
			policy: plan.Policy{Quorum: 2, Scale: 1}, members: []member{{addr: "10.0.0.1", weight: 2}},
			want: "Unknown Pending", message: "waiting for the first health check results of " + service,
		},
		"check results are pending while the sorry server is active": {
			policy: sorry, members: []member{up("10.0.0.1", 1), {addr: "10.0.0.2", weight: 1}},
			want:    "False QuorumLost",
			message: service + " has a healthy weight of 1 out of 2, and its quorum is 2; new connections go to the sorry server 192.168.11.150",
		},
		"pending results cannot restore the quorum": {
			policy: plan.Policy{Quorum: 3, Scale: 1}, members: []member{up("10.0.0.1", 1), {addr: "10.0.0.2", weight: 1}},
			want: "False QuorumLost", message: service + " has a healthy weight of 1 out of 2, and its quorum is 3",
		},
		"up, and not in the kernel yet": {
			members: []member{{addr: "10.0.0.1", weight: 1, health: health.Up, kernel: absent}},
			want:    "Unknown Pending", message: "the real servers of " + service + " are not programmed yet",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(pods("192.168.11.200"))
			if tc.source != nil {
				tc.source(&f.vs.Spec)
			}
			key := f.addService("192.168.11.200", 80, tc.policy, tc.members...)
			if address := f.out.Addresses[vip]; tc.late {
				delete(address.State.Destinations, address.Desired.SorryKey(key))
			}
			got := VirtualServer(f.out)
			if have := inShort(got)["Ready"]; have != tc.want {
				t.Errorf("Ready is %s, want %s", have, tc.want)
			}
			if diff := cmp.Diff(tc.message, meta.FindStatusCondition(got.Conditions, "Ready").Message); diff != "" {
				t.Errorf("message (-want +got):\n%s", diff)
			}
		})
	}
}

func TestReadyReportsOverruledChecks(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	f.addService("192.168.11.200", 80, plan.Policy{Overrule: true}, member{addr: "10.0.0.1", pod: "web-1", weight: 1, health: health.Down})
	got := VirtualServer(f.out)
	if have := inShort(got)["Ready"]; have != "True ChecksOverruled" {
		t.Errorf("Ready is %s, want True ChecksOverruled", have)
	}
	if events := Events(f.vs.Status, got); !slices.ContainsFunc(events, func(e Event) bool {
		return e.Type == Warning && e.Reason == "ChecksOverruled" && strings.HasPrefix(e.Message, "all real servers of 192.168.11.200:80/TCP fail")
	}) {
		t.Errorf("events %v, want a warning that checks are overruled", events)
	}
}

func TestOneFailingServiceDecidesReady(t *testing.T) {
	f := newFarm(pods("192.168.11.200", "fd00:11::200"))
	f.addService("192.168.11.200", 80, plan.Policy{}, member{addr: "10.0.0.1", pod: "web-1", weight: 1, health: health.Up})
	f.addService("fd00:11::200", 80, plan.Policy{})
	got := meta.FindStatusCondition(VirtualServer(f.out).Conditions, "Ready")
	if want := "[fd00:11::200]:80/TCP has no real servers: podSelector matches no pod with an IPv6 address"; got.Message != want {
		t.Errorf("message %q, want %q", got.Message, want)
	}
}

// The sorry server is not listed, and the servers that it replaces are Draining.
func TestSorryServerIsNotListed(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	policy := plan.Policy{Quorum: 2, Scale: 1, Sorry: netip.MustParseAddr("192.168.11.150")}
	f.addService("192.168.11.200", 80, policy,
		member{addr: "10.0.0.1", pod: "web-1", weight: 1, health: health.Up},
		member{addr: "192.168.11.150", draining: true})
	got := VirtualServer(f.out)
	want := []shown{{"10.0.0.1", "web-1", 1, "Draining", "the quorum is lost; new connections go to the sorry server 192.168.11.150"}}
	if diff := cmp.Diff(want, rows(got)); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
	if counts := *got.RealServerCounts; counts != (v1alpha1.RealServerCounts{Total: 1, Draining: 1}) {
		t.Errorf("counts %+v", counts)
	}
}
