package plan

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestWithReportedWeights(t *testing.T) {
	weighs, other := checkOf(80, false), checkOf(81, false)
	weighs.Weighs, other.Weighs = true, true
	reporting := func(answers map[uint16]uint32) func(health.Probe) health.Feedback {
		return func(probe health.Probe) health.Feedback {
			weight, reported := answers[probe.Target.Port]
			return health.Feedback{Weight: weight, HasWeight: reported}
		}
	}
	for name, tc := range map[string]struct {
		desiredWeight uint32
		checks        []Check
		scheduler     string
		scale         uint32
		answers       map[uint16]uint32
		want          uint32
	}{
		"reported weight":                 {2, []Check{weighs}, "wrr", 1, map[uint16]uint32{80: 7}, 7},
		"reported weight 0":               {2, []Check{weighs}, "wrr", 1, map[uint16]uint32{80: 0}, 0},
		"nothing reported yet":            {2, []Check{weighs}, "wrr", 1, nil, 2},
		"the check does not read weights": {2, []Check{checkOf(80, false)}, "wrr", 1, map[uint16]uint32{80: 7}, 2},
		"the lower of two":                {2, []Check{weighs, other}, "wrr", 1, map[uint16]uint32{80: 7, 81: 3}, 3},
		"scaled for slow start":           {200, []Check{weighs}, "wrr", 100, map[uint16]uint32{80: 7}, 700},
		"capped at 65535":                 {200, []Check{weighs}, "wrr", 100, map[uint16]uint32{80: 60000}, 65535},
		"a drained server stays at 0":     {0, []Check{weighs}, "wrr", 1, map[uint16]uint32{80: 7}, 0},
		"ignored with mh":                 {2, []Check{weighs}, "mh", 1, map[uint16]uint32{80: 7}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			desired := desiredOf(weights{testWeb1: tc.desiredWeight}, tc.checks...)
			desired.State.Services[testWeb] = netstate.Service{Scheduler: tc.scheduler}
			desired.Policies[testWeb] = &Policy{Scale: tc.scale}
			got := desired.WithReportedWeights(reporting(tc.answers), nil).State.Destinations[testWeb1].Weight
			if got != tc.want {
				t.Errorf("weight = %d, want %d", got, tc.want)
			}
			if desired.State.Destinations[testWeb1].Weight != tc.desiredWeight {
				t.Error("the original plan was modified")
			}
		})
	}
}

func TestCheckEndpointSelection(t *testing.T) {
	script := func(endpoint v1alpha1.HTTPEndpoint) v1alpha1.VirtualServer {
		return spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) {
			s.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}}
			s.HealthChecks = []v1alpha1.HealthCheck{{Type: "HTTP", Port: 8080, HTTP: &v1alpha1.HTTPCheck{Endpoint: &endpoint}}}
		}).Object()
	}
	checker, foreign := makePod("checker", "10.244.1.5"), makePod("stranger", "10.244.1.6")
	foreign.Name.Namespace = "other"
	behind := func(pod Pod, ready bool) endpointslice.Endpoint {
		return endpointslice.Endpoint{Addr: pod.Addresses[0], Pod: pod.UID, Ready: ready}
	}
	name := types.NamespacedName{Namespace: "shop", Name: "checks"}
	service := v1alpha1.HTTPEndpoint{ServiceName: "checks"}
	for about, tc := range map[string]struct {
		endpoint  v1alpha1.HTTPEndpoint
		endpoints []endpointslice.Endpoint
		want      string
	}{
		"a host":                          {v1alpha1.HTTPEndpoint{Address: "192.168.11.140"}, nil, "192.168.11.140"},
		"a host that is not allowed":      {v1alpha1.HTTPEndpoint{Address: "169.254.1.1"}, nil, "RealServerNotAllowed"},
		"a pod":                           {service, []endpointslice.Endpoint{behind(checker, true)}, "10.244.1.5"},
		"a pod that is not ready":         {service, []endpointslice.Endpoint{behind(checker, false)}, "0.0.0.0"},
		"a pod in another namespace":      {service, []endpointslice.Endpoint{behind(foreign, true)}, "0.0.0.0"},
		"an endpoint that is not allowed": {service, []endpointslice.Endpoint{{Addr: netip.MustParseAddr("10.9.9.9"), Ready: true}}, "0.0.0.0"},
		"an allowed host":                 {service, []endpointslice.Endpoint{{Addr: netip.MustParseAddr("192.168.11.141"), Ready: true}}, "192.168.11.141"},
		"no endpoint":                     {service, nil, "0.0.0.0"},
	} {
		t.Run(about, func(t *testing.T) {
			s := testSnapshot("192.168.11.200", script(tc.endpoint))
			s.Pods, s.Endpoints = []Pod{checker, foreign}, map[types.NamespacedName][]endpointslice.Endpoint{name: tc.endpoints}
			desired, rejections := For(s)
			if len(rejections) > 0 {
				if rejections[0].Reason != tc.want {
					t.Errorf("rejections = %+v, want %s", rejections, tc.want)
				}
				return
			}
			for key, checks := range desired.Checks {
				want := health.Target{
					Type: health.HTTP, Addr: netip.MustParseAddr(tc.want), Port: 8080,
					Params: checks[0].Probe.Target.Params, Server: netip.AddrPortFrom(key.Addr, key.Port),
				}
				if diff := cmp.Diff(want, checks[0].Probe.Target, byValue...); diff != "" {
					t.Errorf("target (-want +got):\n%s", diff)
				}
			}
			if len(desired.Checks) == 0 {
				t.Error("the plan has no checks")
			}
		})
	}
}
