package plan

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// hostSite is a director on 192.168.11.0/24, and a VirtualServer with the hosts .135 and .138.
type hostSite struct {
	Snapshot
	spec *v1alpha1.VirtualServerSpec
	// reach is the director's route to each host.
	reach Reach
}

var (
	hostService = serviceKey("192.168.11.200", 80, netstate.TCP)
	firstHost   = destinationKey(hostService, "192.168.11.135")
	secondHost  = destinationKey(hostService, "192.168.11.138")
)

func planHosts(t *testing.T, changes ...func(*hostSite)) Desired {
	t.Helper()
	s := &hostSite{Snapshot: testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).Object()), reach: Reach{Link: "eth0"}}
	s.spec, s.Networks = &s.VirtualServers[0].Spec, []netip.Prefix{netip.MustParsePrefix("192.168.11.0/24")}
	s.LocalNode.Connected = netstate.Networks{{Link: "eth0", Address: netip.MustParsePrefix("192.168.11.2/24")}}
	s.LocalNode.Reach = func(netip.Addr) (Reach, bool) { return s.reach, true }
	for _, change := range changes {
		change(s)
	}
	desired, rejections := For(s.Snapshot)
	if len(rejections) > 0 {
		t.Fatalf("rejected: %+v", rejections)
	}
	return desired
}

func floats(s *hostSite) { s.spec.Floating = &v1alpha1.Floating{} }

func masquerades(s *hostSite) {
	s.spec.ForwardingMethod, s.spec.NAT = v1alpha1.ForwardingMethodNAT, &v1alpha1.NAT{ClientAddress: v1alpha1.ClientAddressMasqueraded}
}

func viaRouter(s *hostSite) { s.reach.Gateway = netip.MustParseAddr("192.168.11.1") }

// The check moves a floating address away from a dead host. A host that it cannot reach would never get the address.
func TestWhichPortOfAFloatingHostIsChecked(t *testing.T) {
	checks := func(checks ...v1alpha1.HealthCheck) func(*hostSite) {
		return func(s *hostSite) { s.spec.HealthChecks = checks }
	}
	elsewhere := &v1alpha1.HTTPCheck{Endpoint: &v1alpha1.HTTPEndpoint{Address: "192.168.11.150"}}
	for name, tc := range map[string]struct {
		desired Desired
		want    uint16
	}{
		"the service's port":      {desired: planHosts(t, floats), want: 80},
		"the port of a check":     {desired: planHosts(t, floats, checks(v1alpha1.HealthCheck{Type: "TCP", Port: 22})), want: 22},
		"a UDP check":             {desired: planHosts(t, floats, checks(v1alpha1.HealthCheck{Type: "UDP", Port: 53})), want: 80},
		"a check of another host": {desired: planHosts(t, floats, checks(v1alpha1.HealthCheck{Type: "HTTP", Port: 81, HTTP: elsewhere})), want: 80},
		"no floating address":     {desired: planHosts(t)},
		"a host behind a router":  {desired: planHosts(t, floats, masquerades, viaRouter)},
		"a route on another link": {desired: planHosts(t, floats, masquerades, func(s *hostSite) { s.reach.Link = "wg0" })},
	} {
		var got uint16
		for _, check := range tc.desired.Checks[firstHost] {
			if check.Probe.Target.Type == health.Node {
				got = check.Probe.Target.Port
			}
		}
		if _, planned := tc.desired.State.Destinations[firstHost]; got != tc.want || !planned {
			t.Errorf("%s: the host is planned: %t, with a check of port %d, want %d", name, planned, got, tc.want)
		}
	}
}

func TestFloatingAddressStaysWithItsServerAfterAReboot(t *testing.T) {
	status := func(vip string) func(*hostSite) {
		return func(s *hostSite) {
			s.VirtualServers[0].Status.Addresses = []v1alpha1.AddressStatus{{Address: vip, ActiveServer: firstHost.Addr.String()}}
		}
	}
	stays := func(s *hostSite) { s.spec.Floating = &v1alpha1.Floating{Failback: v1alpha1.FailbackDisabled} }
	ofNeighbor := func(s *hostSite) {
		neighbor := spectest.NewServer("shop", "mail", 1).WithPort(25, v1alpha1.ProtocolTCP).Object()
		neighbor.Status, s.VirtualServers[0].Status = s.VirtualServers[0].Status, neighbor.Status
		s.VirtualServers = append(s.VirtualServers, neighbor)
	}
	// The second host has the higher weight.
	for name, tc := range map[string]struct {
		desired Desired
		want    netip.Addr
	}{
		"without failback":                    {planHosts(t, stays, status("192.168.11.200")), firstHost.Addr},
		"with failback":                       {planHosts(t, floats, status("192.168.11.200")), secondHost.Addr},
		"the status of another address":       {planHosts(t, stays, status("192.168.11.201")), secondHost.Addr},
		"the status of another VirtualServer": {planHosts(t, stays, status("192.168.11.200"), ofNeighbor), secondHost.Addr},
		"no floating address":                 {planHosts(t), netip.Addr{}},
	} {
		kernel, _, _ := Evaluate(tc.desired, netstate.Observation{}, Health{Status: everythingUp}, Memory{}, noon)
		if got := tc.desired.ActiveServer(types.NamespacedName{Namespace: "shop", Name: "web"}, kernel, Decisions{}); got != tc.want {
			t.Errorf("%s: the active server is %s, want %s", name, got, tc.want)
		}
		if got := tc.desired.ActiveServer(types.NamespacedName{Namespace: "shop", Name: "mail"}, kernel, Decisions{}); got.IsValid() {
			t.Errorf("%s: another VirtualServer has the active server %s", name, got)
		}
	}
}

func everythingUp(health.Probe) health.Status { return health.Up }

func TestWhereHandshakesWithHostsAreWatched(t *testing.T) {
	vip, host := netip.AddrPortFrom(hostService.Key.Addr, 80), netip.AddrPortFrom(firstHost.Addr, 80)
	direct, translated := &netstate.Path{To: vip, Via: host.Addr()}, &netstate.Path{To: host, Via: host.Addr()}
	change := func(edit func(*v1alpha1.VirtualServerSpec)) func(*hostSite) {
		return func(s *hostSite) { edit(s.spec) }
	}
	for name, tc := range map[string]struct {
		desired Desired
		at      netip.AddrPort
		ejects  bool
		want    *netstate.Path
	}{
		"direct routing":      {desired: planHosts(t), at: vip, ejects: true, want: direct},
		"another port":        {desired: planHosts(t), at: netip.AddrPortFrom(vip.Addr(), 81), ejects: true},
		"NAT":                 {desired: planHosts(t, masquerades), at: host, ejects: true, want: translated},
		"NAT to another port": {desired: planHosts(t, masquerades), at: netip.AddrPortFrom(host.Addr(), 81), ejects: true},
		"NAT through a router": {
			desired: planHosts(t, masquerades, viaRouter), at: host, ejects: true, want: &netstate.Path{To: host, Via: netip.MustParseAddr("192.168.11.1")},
		},
		"a floating address": {desired: planHosts(t, floats), at: vip},
		"a single host":      {desired: planHosts(t, change(func(s *v1alpha1.VirtualServerSpec) { s.RealServers = s.RealServers[:1] })), at: vip},
		"UDP":                {desired: planHosts(t, change(func(s *v1alpha1.VirtualServerSpec) { s.Ports[0].Protocol = v1alpha1.ProtocolUDP })), at: vip},
		"no guard":           {desired: planHosts(t, func(s *hostSite) { s.Pool.Spec.Guard = v1alpha1.GuardDisabled }), at: vip},
	} {
		var got *netstate.Path
		for _, service := range tc.desired.EjectableAt(tc.at, everythingUp, nil) {
			for _, server := range service {
				if server.Key == firstHost {
					got = &server.Path
				}
			}
		}
		samePath := cmp.Comparer(func(a, b netstate.Path) bool { return a == b })
		if diff := cmp.Diff(tc.want, got, samePath); diff != "" || tc.desired.Ejects() != tc.ejects {
			t.Errorf("%s: Ejects = %t, want %t; path (-want +got):\n%s", name, tc.desired.Ejects(), tc.ejects, diff)
		}
	}
}

// A persistent service with a firewall mark would send clients to the wrong port of the sorry server.
func TestWhenNATCanChangeTheSorryServersPort(t *testing.T) {
	sorryAt := func(port int32) func(*hostSite) {
		return func(s *hostSite) { s.spec.SorryServer = &v1alpha1.SorryServer{Address: "192.168.11.150", Port: port} }
	}
	marked := func(s *hostSite) { s.Marked = true }
	persistent := func(s *hostSite) { spectest.PersistFor(time.Minute)(s.spec) }
	for name, tc := range map[string]struct {
		desired Desired
		usable  bool
	}{
		"persistence":         {desired: planHosts(t, masquerades, sorryAt(8080), persistent), usable: true},
		"marks":               {desired: planHosts(t, masquerades, sorryAt(8080), marked), usable: true},
		"both":                {desired: planHosts(t, masquerades, sorryAt(8080), persistent, marked)},
		"both, the same port": {desired: planHosts(t, masquerades, sorryAt(80), persistent, marked), usable: true},
		"both, no port":       {desired: planHosts(t, masquerades, sorryAt(0), persistent, marked), usable: true},
	} {
		for _, policy := range tc.desired.Policies {
			if policy.Sorry.IsValid() != tc.usable || (policy.SorryProblem == "") != tc.usable {
				t.Errorf("%s: the sorry server is %s (%q), want it usable: %t", name, policy.Sorry, policy.SorryProblem, tc.usable)
			}
		}
	}
}

func TestWhichAddressCanBeAGateway(t *testing.T) {
	for name, tc := range map[string]struct {
		address v1alpha1.IPAddress
		change  func(*hostSite)
		problem string
	}{
		"a free address on the link": {address: "192.168.11.254", change: func(*hostSite) {}},
		"the router's address":       {address: "192.168.11.1", change: func(*hostSite) {}, problem: "is a gateway of node lb-1"},
		"another network":            {address: "10.0.0.1", change: func(*hostSite) {}, problem: "is on none of the director's networks"},
		"a network without an address": {
			address: "192.168.11.254", change: func(s *hostSite) { s.LocalNode.Connected[0].Unnumbered = true }, problem: "is on none of the director's networks",
		},
		"no guard": {address: "192.168.11.254", change: func(s *hostSite) { s.Pool.Spec.Guard = v1alpha1.GuardDisabled }, problem: "requires the guard"},
	} {
		var problem string
		desired := planHosts(t, tc.change, func(s *hostSite) {
			s.Pool.Spec.Gateways = []v1alpha1.Gateway{{Address: tc.address}}
			s.Key, s.VirtualServers = GatewayKeys(s.Pool)[0], nil
			problem = GatewayProblem(s.Snapshot)
		})
		if problem != tc.problem || desired.Empty() != (tc.problem != "") {
			t.Errorf("%s: the plan has the gateway %s, and the problem is %q, want %q", name, desired.Gateway, problem, tc.problem)
		}
	}
}

func TestWhatTheRouteToAHostDecides(t *testing.T) {
	type result struct {
		Reason string
		// ProbesVIP means that a check of the type VIP connects as a client would, instead of to the host's address.
		ProbesVIP bool
		// Links are the further interfaces on which the director must expect packets of the VIP.
		Links []string
	}
	route := func(reach Reach) func(*hostSite) { return func(s *hostSite) { s.reach = reach } }
	unknown := func(s *hostSite) {
		s.LocalNode.Reach = func(netip.Addr) (Reach, bool) { return Reach{Link: "eth1"}, false }
	}
	director := func(s *hostSite) { s.Directors[firstHost.Addr] = "lb-3" }
	tunnel := func(s *hostSite) { s.spec.ForwardingMethod = v1alpha1.ForwardingMethodTUN }
	onEth1, local := route(Reach{Link: "eth1"}), route(Reach{Link: "lo", Local: true})
	connectedToEth1 := func(s *hostSite) { s.LocalNode.Connected[0].Link = "eth1" }
	behindEth1 := route(Reach{Link: "eth1", Gateway: netip.MustParseAddr("10.0.0.1")})
	notAdjacent, isDirector := v1alpha1.ReasonNotAdjacent, v1alpha1.ReasonRealServerIsDirector
	type changes = []func(*hostSite)
	for name, tc := range map[string]struct {
		changes changes
		want    result
	}{
		"on the link":                       {want: result{ProbesVIP: true}},
		"on another link":                   {changes{onEth1}, result{Links: []string{"eth1"}}},
		"an unknown route":                  {changes{unknown}, result{}},
		"no route":                          {changes{route(Reach{})}, result{Reason: notAdjacent}},
		"behind a router":                   {changes{behindEth1}, result{Reason: notAdjacent}},
		"an address of this node":           {changes{local}, result{Reason: isDirector}},
		"this director":                     {changes{local, director}, result{}},
		"another director":                  {changes{director}, result{}},
		"a director on another link":        {changes{director, onEth1}, result{Reason: notAdjacent, Links: []string{"eth1"}}},
		"a director on a secondary network": {changes{director, onEth1, connectedToEth1}, result{Links: []string{"eth1"}}},
		"NAT":                               {changes{masquerades}, result{}},
		"NAT with an unknown route":         {changes{masquerades, unknown}, result{}},
		"NAT without a route":               {changes{masquerades, route(Reach{})}, result{Reason: notAdjacent}},
		"NAT to this node":                  {changes{masquerades, local}, result{Reason: isDirector}},
		"NAT to another director":           {changes{masquerades, director}, result{Reason: isDirector}},
		"a tunnel on the link":              {changes{tunnel}, result{}},
		"a tunnel through a router":         {changes{tunnel, behindEth1}, result{}},
	} {
		desired := planHosts(t, append(tc.changes, func(s *hostSite) { s.spec.HealthChecks = []v1alpha1.HealthCheck{{Type: "VIP"}} })...)
		got := result{Links: desired.Links}
		// A director among the servers makes the service marked, so the keys are not firstHost.
		for key, server := range desired.Servers {
			if key.Addr == firstHost.Addr {
				got.Reason = server.Reason
			}
		}
		for key, checks := range desired.Checks {
			got.ProbesVIP = got.ProbesVIP || key.Addr == firstHost.Addr && checks[0].Probe.Target.Type == health.VIP
		}
		if diff := cmp.Diff(tc.want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWhatADirectorAmongTheHostsNeeds(t *testing.T) {
	type result struct {
		// Marked keeps packets from circling between directors, and DummyUp lets a UDP server on this node bind the VIP.
		Marked, DummyUp, Unready bool
	}
	other := func(s *hostSite) { s.Directors[firstHost.Addr] = "lb-3" }
	own := func(s *hostSite) { other(s); s.reach = Reach{Link: "lo", Local: true} }
	asSorry := func(s *hostSite) {
		s.spec.RealServers, s.spec.SorryServer = s.spec.RealServers[1:], &v1alpha1.SorryServer{Address: "192.168.11.135"}
	}
	udp := func(s *hostSite) { s.spec.Ports[0].Protocol = v1alpha1.ProtocolUDP }
	starting := func(s *hostSite) { s.UnreadyDirectors = map[string]string{"lb-3": "it is starting"} }
	local := func(s *hostSite) { s.reach.Local = true }
	type changes = []func(*hostSite)
	for name, tc := range map[string]struct {
		changes changes
		want    result
	}{
		"no director":                {changes{udp, starting}, result{}},
		"another director":           {changes{other, udp}, result{Marked: true}},
		"one that is starting":       {changes{other, starting}, result{Marked: true, Unready: true}},
		"this one, while it starts":  {changes{own, starting}, result{Marked: true}},
		"this one, with UDP":         {changes{own, udp}, result{Marked: true, DummyUp: true}},
		"this one as a sorry server": {changes{own, udp, asSorry}, result{Marked: true, DummyUp: true}},
		"another local address":      {changes{local, udp, asSorry}, result{}},
		"one that NAT excludes":      {changes{own, udp, masquerades}, result{}},
		"marks without the guard":    {changes{func(s *hostSite) { s.Pool.Spec.Guard, s.Marked = v1alpha1.GuardDisabled, true }}, result{}},
	} {
		desired := planHosts(t, tc.changes...)
		got := result{DummyUp: desired.DummyUp, Unready: len(desired.Unready) > 0}
		for service := range desired.State.Services {
			got.Marked = service.Marked
		}
		if got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestWhichPortsOfAHostAreChecked(t *testing.T) {
	twoPorts := []v1alpha1.Port{{Port: 80}, {Port: 443}}
	udp := []v1alpha1.Port{{Port: 53, Protocol: v1alpha1.ProtocolUDP}}
	for name, tc := range map[string]struct {
		ports []v1alpha1.Port
		check v1alpha1.HealthCheck
		want  []string
	}{
		"each port of one service":    {twoPorts, v1alpha1.HealthCheck{Type: "TCP"}, []string{"192.168.11.135:80", "192.168.11.135:443"}},
		"the port of the check, once": {twoPorts, v1alpha1.HealthCheck{Type: "TCP", Port: 22}, []string{"192.168.11.135:22"}},
		"a check without ports, once": {twoPorts, v1alpha1.HealthCheck{Type: "ICMP"}, []string{"192.168.11.135:0"}},
		"the VIP for TCP":             {twoPorts, v1alpha1.HealthCheck{Type: "VIP", Port: 443}, []string{"192.168.11.200:443"}},
		"not the VIP for UDP":         {udp, v1alpha1.HealthCheck{Type: "VIP"}, []string{"192.168.11.135:53"}},
	} {
		desired := planHosts(t, func(s *hostSite) {
			s.spec.Ports, s.spec.HealthChecks, s.spec.RealServers = tc.ports, []v1alpha1.HealthCheck{tc.check}, s.spec.RealServers[:1]
			s.spec.Persistence = &v1alpha1.Persistence{Scope: v1alpha1.PersistenceScopeVirtualServer}
		})
		var got []string
		for _, checks := range desired.Checks {
			for _, check := range checks {
				got = append(got, netip.AddrPortFrom(check.Probe.Target.Addr, check.Probe.Target.Port).String())
			}
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// A change of any other Service causes no new plan.
func TestServicesThatAPlanDependsOn(t *testing.T) {
	at := func(endpoint *v1alpha1.HTTPEndpoint) v1alpha1.HealthCheck {
		return v1alpha1.HealthCheck{HTTP: &v1alpha1.HTTPCheck{Endpoint: endpoint}}
	}
	spec := &v1alpha1.VirtualServerSpec{ServiceName: "web", HealthChecks: []v1alpha1.HealthCheck{
		{}, at(nil), at(&v1alpha1.HTTPEndpoint{Address: "192.168.11.140"}), at(&v1alpha1.HTTPEndpoint{ServiceName: "status"}),
	}}
	if diff := cmp.Diff([]string{"web", "status"}, Services(spec)); diff != "" {
		t.Errorf("Services (-want +got):\n%s", diff)
	}
}
