package nodeplan

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

var healthy, failing, unready = Pod{Health: health.Up}, Pod{Health: health.Down}, Pod{Rank: Idle, Health: health.Up, Unready: true}

// planOf plans a service with some pods, after changes to the service.
func planOf(pods []Pod, changes ...func(*Service)) Plan {
	s, p := service(parsed.Policy{}, slices.Clone(pods)...), New()
	for _, change := range changes {
		change(&s)
	}
	p.AddService(s, nil, time.Time{})
	return p
}

func udp(s *Service) { s.Key.Protocol = netstate.UDP }

func ports(first, last uint16) func(*Service) {
	return func(s *Service) {
		s.Key.Port, s.Ports = first, []netstate.PortRange{{Protocol: s.Key.Protocol, First: first, Last: last}}
	}
}

func onlyService(p Plan) netstate.Backends { return slices.Collect(maps.Values(p.Services))[0] }

func TestWhoseConnectionsAreReset(t *testing.T) {
	mh := func(s *Service) { s.VirtualServer.Service.Scheduler = "mh" }
	leaving := Pod{Rank: Terminating, Health: health.Down, Terminating: true}
	for name, tc := range map[string]struct {
		plan Plan
		want bool
	}{
		"a pod that is down":       {plan: planOf([]Pod{healthy, failing}), want: true},
		"a terminating pod":        {plan: planOf([]Pod{healthy, leaving})},
		"TCP with mh":              {plan: planOf([]Pod{healthy, failing}, mh), want: true},
		"unready, TCP with mh":     {plan: planOf([]Pod{healthy, unready}, mh)},
		"unready, UDP with mh":     {plan: planOf([]Pod{healthy, unready}, mh, udp), want: true},
		"unready, a range with mh": {plan: planOf([]Pod{healthy, unready}, mh, udp, ports(80, 90))},
		"the last pod of the node": {plan: planOf([]Pod{failing}), want: true},
	} {
		if failed := onlyService(tc.plan).Failed; len(failed) > 0 != tc.want {
			t.Errorf("%s: connections to %v are reset, want any: %t", name, failed, tc.want)
		}
	}
}

func TestWhereTheNodesOwnClientsGo(t *testing.T) {
	remote := func(s *Service) {
		s.Remote = func() []netstate.Backend { return []netstate.Backend{{Addr: netip.MustParseAddr("10.0.1.1")}} }
	}
	ofService := func(s *Service) { s.VirtualServer.Selection.Service = "web" }
	checked := func(s *Service) { s.VirtualServer.Checks = []parsed.Check{{}} }
	proxied := func(s *Service) { s.VirtualServer.ProxiesInternal = true }
	leaving, drained := Pod{Rank: Terminating, Health: health.Up, Terminating: true}, Pod{Rank: Idle, Health: health.Up}
	for name, tc := range map[string]struct {
		plan Plan
		want string
	}{
		"a healthy pod":                        {planOf([]Pod{healthy}, remote, proxied), "local pods"},
		"an unready pod":                       {planOf([]Pod{unready}, ofService), "directors"},
		"ready pods elsewhere":                 {planOf([]Pod{unready}, remote, proxied), "remote pods"},
		"remote pods of unknown health":        {planOf([]Pod{unready}, remote, checked, proxied), "directors"},
		"the last pod of a Service":            {planOf([]Pod{leaving}, ofService), "local pods"},
		"a terminating pod and a remote one":   {planOf([]Pod{leaving}, ofService, remote), "remote pods"},
		"an unready pod with kube-proxy":       {planOf([]Pod{unready}, proxied), "kube-proxy"},
		"a drained pod that kube-proxy trusts": {planOf([]Pod{drained}, proxied), "directors"},
	} {
		got := "local pods"
		switch b := onlyService(tc.plan); {
		case b.LeftToProxy:
			got = "kube-proxy"
		case len(b.Remote) > 0:
			got = "remote pods"
		case b.Diverted:
			got = "directors"
		}
		if got != tc.want {
			t.Errorf("%s: clients go to %s, want %s", name, got, tc.want)
		}
	}
}

func TestWhichServicesCanEjectAPod(t *testing.T) {
	ejects, two := func(s *Service) { s.Ejects = true }, []Pod{healthy, healthy}
	for name, tc := range map[string]struct {
		plan Plan
		want int
	}{
		"two healthy pods":   {plan: planOf(two, ejects), want: 2},
		"one healthy pod":    {plan: planOf([]Pod{healthy, failing}, ejects)},
		"detection disabled": {plan: planOf(two)},
		"UDP":                {plan: planOf(two, ejects, udp)},
		"a port range":       {plan: planOf(two, ejects, ports(80, 90))},
	} {
		if got := len(tc.plan.Ejectable); got != tc.want {
			t.Errorf("%s: %d pods can be ejected, want %d", name, got, tc.want)
		}
	}
}

func TestMergingLosesNothing(t *testing.T) {
	want := planOf([]Pod{healthy, healthy}, func(s *Service) { s.Ejects, s.Tunneled = true, true })
	want.Add(planOf([]Pod{healthy}, ports(90, 99)))
	want.Pods[types.UID("web")] = struct{}{}
	want.Endpoints[netstate.DestinationKey{Service: web}] = Endpoint{Pod: "web"}
	want.ReachedAt[web.Key.Addr] = netip.MustParseAddr("192.0.2.31")
	want.Probes[health.Probe{}] = "shop"
	got := New()
	got.Add(want)
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{}, health.Probe{})); diff != "" || len(got.Ports) != 1 {
		t.Errorf("merged plan with the port ranges %v (-want +got):\n%s", got.Ports, diff)
	}
}

// The kernel would reject the whole table, with the services of all other VirtualServers.
func TestOverlappingServiceIsNotMerged(t *testing.T) {
	pod := []Pod{healthy}
	otherVIP := func(s *Service) { s.Key.Key.Addr = s.Key.Key.Addr.Next() }
	for name, tc := range map[string]struct {
		first, second Plan
		want          int
	}{
		"a range around a port":  {first: planOf(pod), second: planOf(pod, ports(70, 90)), want: 1},
		"a port in a range":      {first: planOf(pod, ports(70, 90)), second: planOf(pod), want: 1},
		"a range beside a port":  {first: planOf(pod), second: planOf(pod, ports(81, 90)), want: 2},
		"a range of another VIP": {first: planOf(pod), second: planOf(pod, ports(70, 90), otherVIP), want: 2},
	} {
		if tc.first.Add(tc.second); len(tc.first.Services) != tc.want {
			t.Errorf("%s: %d services, want %d", name, len(tc.first.Services), tc.want)
		}
	}
}
