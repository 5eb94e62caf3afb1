package flows

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

var (
	vip       = netip.MustParseAddr("192.0.2.100")
	pod       = netip.MustParseAddr("10.244.1.5")
	formerPod = netip.MustParseAddr("10.244.1.6")
	remotePod = netip.MustParseAddr("10.244.2.7")
	client    = netip.MustParseAddrPort("192.0.2.31:500")
	syslog    = netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.UDP, Port: 514}
	https     = netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 443}
)

func backends(pods ...netip.Addr) (all []netstate.Backend) {
	for _, addr := range pods {
		all = append(all, netstate.Backend{Addr: addr, Port: 8000})
	}
	return all
}

// hopWith returns a table with both services. Without pods, they linger.
func hopWith(b netstate.Backends) netstate.LastHop {
	hop := netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{syslog: {}, https: {}},
		Own:       []netip.Addr{client.Addr()},
		Remote:    map[netip.Addr][]netstate.Endpoints{vip: {{Addrs: []netip.Addr{remotePod}, Ports: []uint16{8000}}}},
	}
	if len(b.Pods) > 0 {
		hop.Services = map[netstate.ServiceKey]netstate.Backends{syslog: b, https: b}
	}
	return hop
}

// flowTo returns an answered flow, which is untranslated if the server is the VIP.
func flowTo(service netstate.ServiceKey, server netip.Addr) conntrack.Flow {
	f := conntrack.Flow{Protocol: service.Protocol, Source: client, Client: client, Replied: true}
	f.Destination = netip.AddrPortFrom(vip, service.Port)
	f.Server = f.Destination
	if server != vip {
		f.Server = netip.AddrPortFrom(server, 8000)
	}
	return f
}

func TestCasesOfServices(t *testing.T) {
	serving := hopWith(netstate.Backends{Pods: backends(pod)})
	lingering := hopWith(netstate.Backends{})
	diverted := hopWith(netstate.Backends{Pods: backends(pod), Diverted: true})
	nodePort := hopWith(netstate.Backends{Pods: backends(pod), Node: true})
	failed := hopWith(netstate.Backends{Pods: backends(pod), Failed: []netip.Addr{formerPod}})
	finishing := hopWith(netstate.Backends{Pods: backends(pod), Finishing: backends(formerPod)})
	incomplete := serving
	incomplete.Egress.Incomplete = true
	vacated := serving
	vacated.Vacated = map[netstate.ServiceKey][]netip.Addr{https: {formerPod}}
	oneWay := flowTo(syslog, vip)
	oneWay.Replied = false
	unmasqueraded := flowTo(syslog, vip)
	unmasqueraded.Client = netip.AddrPortFrom(formerPod, 500)
	lateReply := conntrack.Flow{Protocol: netstate.UDP, Source: oneWay.Destination, Destination: client, Server: client}
	toFormerPort := func(server netip.Addr) conntrack.Flow {
		f := flowTo(syslog, server)
		f.Server = netip.AddrPortFrom(server, 7000)
		return f
	}
	for name, tc := range map[string]struct {
		hop  netstate.LastHop
		flow conntrack.Flow
		want action
	}{
		"UDP to the pod":                       {serving, flowTo(syslog, pod), keep},
		"UDP to a former pod":                  {serving, flowTo(syslog, formerPod), remove},
		"the same with incomplete egress":      {incomplete, flowTo(syslog, formerPod), remove},
		"UDP to a finishing pod":               {finishing, flowTo(syslog, formerPod), keep},
		"UDP to a former target port":          {serving, toFormerPort(pod), remove},
		"UDP to a remote pod":                  {serving, flowTo(syslog, remotePod), keep},
		"UDP to a remote pod's former port":    {serving, toFormerPort(remotePod), remove},
		"UDP to a remote pod, without pods":    {lingering, flowTo(syslog, remotePod), keep},
		"UDP from before the rules":            {serving, oneWay, remove},
		"a UDP session through a director":     {serving, flowTo(syslog, vip), keep},
		"the same of an unmasqueraded pod":     {serving, unmasqueraded, remove},
		"UDP that began with a reply":          {serving, lateReply, remove},
		"UDP after the last pod":               {lingering, flowTo(syslog, pod), remove},
		"UDP to a director, without pods":      {lingering, oneWay, keep},
		"UDP to a director, with unready pods": {diverted, oneWay, keep},
		"UDP to a pod behind a NodePort":       {nodePort, flowTo(syslog, formerPod), keep},
		"UDP from before a NodePort's rules":   {nodePort, oneWay, remove},
		"UDP of another program":               {netstate.LastHop{}, flowTo(syslog, pod), keep},
		"TCP from before the rules":            {serving, flowTo(https, vip), keep},
		"TCP to a draining pod":                {serving, flowTo(https, formerPod), keep},
		"TCP to a failed pod":                  {failed, flowTo(https, formerPod), remove},
		"TCP to a deleted pod":                 {vacated, flowTo(https, formerPod), remove},
	} {
		if got := desiredOf(tc.hop, map[netip.Addr]bool{formerPod: true}).classify(tc.flow, false); got.action != tc.want {
			t.Errorf("%s: the case is %q (%s), want remove = %t", name, got.name, got.reason, tc.want)
		}
	}
}

func TestCasesOfEgress(t *testing.T) {
	const selected, other, outside, internal = "10.244.0.2", "10.244.0.3", "198.51.100.1", "192.0.2.31"
	parse := netip.MustParseAddr
	d := desired{sources: map[netip.Addr]bool{vip: true}, egress: netstate.Egress{
		Sources:  map[netip.Addr]netstate.EgressSource{vip: {Ports: netstate.SourcePorts{First: 4096, Last: 8191}}},
		Pods:     map[netip.Addr]netip.Addr{parse(selected): vip},
		Internal: []netip.Addr{parse(internal)},
	}}
	for _, tc := range []struct {
		pod, source, server string
		tcp, udp            action
	}{
		{selected, "192.0.2.100:5000", outside, keep, keep},
		{selected, "192.0.2.100:9000", outside, remove, remove},
		{selected, "192.0.2.31:5000", outside, keep, remove},
		{selected, selected + ":5000", internal, keep, keep},
		{other, "192.0.2.100:5000", outside, remove, remove},
		{other, "192.0.2.31:5000", outside, keep, keep},
		{"192.0.2.100", "192.0.2.100:80", outside, keep, keep},
	} {
		for protocol, want := range map[netstate.Protocol]action{netstate.TCP: tc.tcp, netstate.UDP: tc.udp} {
			server := netip.AddrPortFrom(parse(tc.server), 25)
			f := conntrack.Flow{
				Protocol: protocol, Source: netip.AddrPortFrom(parse(tc.pod), 1), Destination: server,
				Client: netip.MustParseAddrPort(tc.source), Server: server, Replied: true,
			}
			if got := d.classify(f, false); got.action != want {
				t.Errorf("%v from %s as %s to %s: the case is %q, want remove = %t", protocol, tc.pod, tc.source, tc.server, got.name, want)
			}
		}
	}
}

func TestCasesOfOldEgressFlows(t *testing.T) {
	trunk := netip.MustParseAddrPort("198.51.100.1:5060")
	hop := hopWith(netstate.Backends{Pods: backends(pod)})
	hop.Egress = netstate.Egress{
		Sources: map[netip.Addr]netstate.EgressSource{vip: {
			Ports:  netstate.SourcePorts{First: 4096, Last: 6999},
			Former: []netstate.SourcePorts{{First: 7001, Last: 8191}},
			Served: []netstate.ServedPorts{{Pod: netstate.SourcePorts{First: 8000, Last: 8000}, VIP: netstate.SourcePorts{First: 514, Last: 514}}},
		}},
		Pods:      map[netip.Addr]netip.Addr{pod: vip},
		Finishing: map[netip.Addr]netip.Addr{formerPod: vip},
	}
	outgoing := func(protocol netstate.Protocol, from netip.Addr, as string, replied bool) conntrack.Flow {
		return conntrack.Flow{
			Protocol: protocol, Source: netip.AddrPortFrom(from, 1), Destination: trunk, Client: netip.MustParseAddrPort(as), Server: trunk,
			Replied: replied, Established: replied,
		}
	}
	incoming := func(port uint16) conntrack.Flow {
		f := flowTo(syslog, pod)
		f.Source = trunk
		f.Client = netip.AddrPortFrom(trunk.Addr(), port)
		return f
	}
	for name, tc := range map[string]struct {
		flow conntrack.Flow
		want action
	}{
		"from the trunk":                  {incoming(5060), keep},
		"from the trunk's rewritten port": {incoming(1024), remove},
		"an attempt without the VIP":      {outgoing(netstate.TCP, pod, "192.0.2.31:1", false), remove},
		"a connection without the VIP":    {outgoing(netstate.TCP, pod, "192.0.2.31:1", true), keep},
		"TCP beyond a new port":           {outgoing(netstate.TCP, pod, "192.0.2.100:7001", true), keep},
		"UDP beyond a new port":           {outgoing(netstate.UDP, pod, "192.0.2.100:7001", true), keep},
		"TCP from a new port":             {outgoing(netstate.TCP, pod, "192.0.2.100:7000", true), remove},
		"a finishing pod's connection":    {outgoing(netstate.TCP, formerPod, "192.0.2.100:5000", true), keep},
		"a finishing pod's attempt":       {outgoing(netstate.TCP, formerPod, "192.0.2.100:5000", false), remove},
		"a finishing pod's UDP":           {outgoing(netstate.UDP, formerPod, "192.0.2.100:5000", true), remove},
	} {
		table := &fakeTable{flows: []conntrack.Flow{tc.flow}}
		r := NewReconciler(table, Inherited{}, func() {})
		set(r, hop)
		if got := action(len(table.flows) == 0); got != tc.want {
			t.Errorf("%s: removed = %t, want %t", name, got, tc.want)
		}
		if got := r.ConnectionsOf(pod).WithoutVIP; (got == 1) != (name == "a connection without the VIP") {
			t.Errorf("%s: the pod has %d connections without the VIP", name, got)
		}
		if got := r.ConnectionsOf(formerPod).Finished; got == (name == "a finishing pod's connection") {
			t.Errorf("%s: the former pod has finished: %t", name, got)
		}
	}
}

// A pod's status lacks its address during a postStart hook, so a new agent depends on the container runtime.
func TestEgressConnectionsOutlastASlowRuntime(t *testing.T) {
	server := netip.MustParseAddrPort("198.51.100.1:25")
	from := func(source netip.Addr) conntrack.Flow {
		return conntrack.Flow{
			Protocol: netstate.TCP, Source: netip.AddrPortFrom(source, 1), Destination: server,
			Client: netip.AddrPortFrom(vip, 5000), Server: server, Replied: true, Established: true,
		}
	}
	unselectedPod := netip.MustParseAddr("10.244.1.7")
	table := &fakeTable{flows: []conntrack.Flow{from(pod), from(formerPod), from(unselectedPod)}}
	r := NewReconciler(table, Inherited{Sources: map[netip.Addr]bool{vip: true}}, func() {})
	sources := map[netip.Addr]netstate.EgressSource{vip: {Ports: netstate.SourcePorts{First: 4096, Last: 8191}}}

	set(r, netstate.LastHop{Egress: netstate.Egress{Sources: sources, Known: []netip.Addr{unselectedPod}, Incomplete: true}})
	if want := []conntrack.Flow{from(pod), from(formerPod)}; !slices.Equal(table.flows, want) {
		t.Errorf("before the runtime has answered, the flows are %v, want %v", table.flows, want)
	}
	set(r, netstate.LastHop{Egress: netstate.Egress{Sources: sources, Pods: map[netip.Addr]netip.Addr{pod: vip}}})
	if want := []conntrack.Flow{from(pod)}; !slices.Equal(table.flows, want) {
		t.Errorf("after the runtime has answered, the flows are %v, want %v", table.flows, want)
	}
}
