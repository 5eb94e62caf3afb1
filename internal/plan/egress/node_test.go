package egress_test

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress/egresstest"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

var byValue = []cmp.Option{cmpopts.EquateComparable(netip.Addr{}), cmpopts.EquateEmpty()}

// A node without ports drops the connections of its pods, so it must give them up only on evidence.
func TestWhenANodeKeepsItsPorts(t *testing.T) {
	first := v1alpha1.EgressPorts{First: 4096, Last: 8191}
	behindRouter := []netip.Addr{addr("192.168.13.1")}
	held := map[types.NamespacedName]v1alpha1.NodeEgress{egresstest.Name: {Ports: first}}
	for name, tc := range map[string]struct {
		change func(*plan.Snapshot, *egress.View)
		keeps  bool
		reason string
	}{
		"it is beside the directors": {change: func(*plan.Snapshot, *egress.View) {}, keeps: true},
		"it is behind a router": {
			change: func(_ *plan.Snapshot, v *egress.View) { v.Addresses = behindRouter }, reason: v1alpha1.ReasonEgressUnsupported,
		},
		"its agent has not read its addresses": {change: func(_ *plan.Snapshot, v *egress.View) { v.Addresses = nil }, keeps: true},
		"the Directors are missing":            {change: func(s *plan.Snapshot, _ *egress.View) { s.Networks = nil }, keeps: true},
		"the status is lost": {
			change: func(s *plan.Snapshot, v *egress.View) { s.VirtualServers[0].Status.Egress, v.Held = nil, held }, keeps: true,
		},
		"another node has its range": {change: func(s *plan.Snapshot, v *egress.View) {
			s.VirtualServers[0].Status.Egress.Ranges[0].Node, v.Held = "b", held
		}},
		"its network plugin rules out egress": {change: func(_ *plan.Snapshot, v *egress.View) {
			v.Obstacle = func(*v1alpha1.VirtualServer, netip.Addr) string { return "BPF masquerading" }
		}, reason: v1alpha1.ReasonEgressUnsupported},
	} {
		s := egresstest.Snapshot(egresstest.Pod("mail", podIP))
		view := egresstest.View(s)
		tc.change(s, &view)
		report := egress.ForNode(egress.Grants(s), view).Reports[egresstest.Name]
		if report.Ports == first != tc.keeps || report.Reason != tc.reason {
			t.Errorf("%s: the report is %+v, want the ports: %t, and the reason %q", name, report, tc.keeps, tc.reason)
		}
	}
}

func TestOnlyTheSolePodSendsFromItsUDPPorts(t *testing.T) {
	s := egresstest.Snapshot(egresstest.Pod("mail", podIP))
	s.VirtualServers[0].Status.Egress.SolePod = "mail"
	view := egresstest.View(s)
	view.Endpoints = map[netstate.DestinationKey]nodeplan.Endpoint{}
	add := func(vip netip.Addr, protocol netstate.Protocol, port uint16, e nodeplan.Endpoint) {
		service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: protocol, Port: port}
		view.Endpoints[netstate.DestinationKey{Service: service, Addr: podIP, Port: port + 1000}] = e
	}
	own := nodeplan.Endpoint{VirtualServer: egresstest.Name, PodUID: "mail"}
	var want []netstate.ServedPorts
	for port := uint16(50); port < 60; port++ {
		add(egresstest.VIP, netstate.UDP, port, own)
		want = append(want, netstate.ServedPorts{
			Pod: netstate.SourcePorts{First: port + 1000, Last: port + 1000}, VIP: netstate.SourcePorts{First: port, Last: port},
		})
	}
	add(egresstest.VIP, netstate.TCP, 1, own)
	add(egresstest.VIP.Next(), netstate.UDP, 2, own)
	add(egresstest.VIP, netstate.UDP, 3, nodeplan.Endpoint{VirtualServer: egresstest.Name, PodUID: "other"})
	add(egresstest.VIP, netstate.UDP, 4, nodeplan.Endpoint{PodUID: "mail"})
	if diff := cmp.Diff(want, egress.ForNode(egress.Grants(s), view).Rules.Sources[egresstest.VIP].Served); diff != "" {
		t.Errorf("served ports (-want +got):\n%s", diff)
	}
}

// A pod may send from a port of the VIP only if IPVS sends every reply to that pod.
func TestWhichPodIsTheOnlyServer(t *testing.T) {
	endpointOf := func(pod types.UID) func(*plan.Snapshot) {
		return func(s *plan.Snapshot) {
			spec := &s.VirtualServers[0].Spec
			spec.ServiceName, spec.Egress.PodSelector, spec.PodSelector = "mail", spec.PodSelector, nil
			s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{egresstest.Name: {{Addr: podIP, Pod: pod}}}
		}
	}
	for name, tc := range map[string]struct {
		change func(*plan.Snapshot)
		want   string
	}{
		"one ready pod":      {change: func(*plan.Snapshot) {}, want: "mail"},
		"the only endpoint":  {change: endpointOf("mail"), want: "mail"},
		"another endpoint":   {change: endpointOf("other")},
		"only TCP ports":     {change: func(s *plan.Snapshot) { s.VirtualServers[0].Spec.Ports[0].Protocol = v1alpha1.ProtocolTCP }},
		"an unready pod":     {change: func(s *plan.Snapshot) { s.Pods[0].Ready = false }},
		"a terminating pod":  {change: func(s *plan.Snapshot) { s.Pods[0].Terminating = true }},
		"two pods":           {change: func(s *plan.Snapshot) { s.Pods = append(s.Pods, s.Pods[0]) }},
		"an unscheduled pod": {change: func(s *plan.Snapshot) { s.Pods[0].Node = "" }},
		"an external host": {change: func(s *plan.Snapshot) {
			s.VirtualServers[0].Spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}}
		}},
		"other selected pods": {change: func(s *plan.Snapshot) {
			spec := &s.VirtualServers[0].Spec
			spec.Egress.PodSelector = spec.PodSelector.DeepCopy()
			spec.PodSelector.MatchLabels["app"] = "other"
		}},
	} {
		s := egresstest.Snapshot(egresstest.Pod("mail", podIP))
		s.Pods[0].Ready, s.VirtualServers[0].Spec.Ports[0].Protocol = true, v1alpha1.ProtocolUDP
		tc.change(s)
		if got := egress.AddReturns(s, &plan.Desired{})[egresstest.Name].Next.SolePod; got != tc.want {
			t.Errorf("%s: the sole pod is %q, want %q", name, got, tc.want)
		}
	}
}

func TestConditionWaitsForTheAgent(t *testing.T) {
	newPod := func(change func(*plan.Pod)) func(*plan.Snapshot) {
		return func(s *plan.Snapshot) {
			pod := egresstest.Pod("mail", podIP.Next())
			pod.UID = "new"
			change(&pod)
			s.Pods = append(s.Pods, pod)
		}
	}
	for name, tc := range map[string]struct {
		change  func(*plan.Snapshot)
		pending bool
	}{
		"no change":                    {change: func(*plan.Snapshot) {}},
		"an edit":                      {change: func(s *plan.Snapshot) { s.VirtualServers[0].Generation++ }, pending: true},
		"a new pod":                    {change: newPod(func(*plan.Pod) {}), pending: true},
		"a new pod without an address": {change: newPod(func(pod *plan.Pod) { pod.Addresses = nil })},
		"a new pod that is leaving":    {change: newPod(func(pod *plan.Pod) { pod.Terminating = true })},
		"a report without ports": {change: func(s *plan.Snapshot) {
			s.Nodes[egresstest.Node].Egress[egresstest.Name] = v1alpha1.NodeEgress{Pods: []string{"mail"}}
		}, pending: true},
	} {
		s := egresstest.Snapshot(egresstest.Pod("mail", podIP))
		converge(s)
		tc.change(s)
		problems := egress.AddReturns(s, &plan.Desired{Stored: plan.Stored{Nodes: map[netip.Addr]netip.Addr{}}})[egresstest.Name].Problems
		if len(problems) > 0 != tc.pending || tc.pending && problems[0].Reason != v1alpha1.ReasonPending {
			t.Errorf("%s: the problems are %v, want Pending: %t", name, problems, tc.pending)
		}
	}
}

func TestWhichAddressGetsTheVIP(t *testing.T) {
	newIP, otherIP := addr("10.244.1.3"), addr("10.244.1.9")
	// mail is selected, and other is not.
	mail, other, starting := egresstest.Pod("mail", podIP), egresstest.Pod("other", otherIP), egresstest.Pod("mail")
	leaving, onHost := starting, egresstest.Pod("other", podIP)
	leaving.Terminating, onHost.HostNetwork = true, true
	listing := func(sandboxes ...egress.Sandbox) egress.Runtime {
		return egress.Runtime{Sandboxes: sandboxes, Current: true}
	}
	type addrs = []netip.Addr
	type result struct {
		Translated, Known addrs
		Awaited, Changing bool
	}
	settled, awaited := result{Translated: addrs{podIP}, Known: addrs{podIP}}, result{Awaited: true, Changing: true}
	for name, tc := range map[string]struct {
		pods    []plan.Pod
		runtime egress.Runtime
		want    result
	}{
		"the runtime is unavailable": {pods: []plan.Pod{other, mail}, want: result{Translated: addrs{podIP}, Known: addrs{podIP, otherIP}}},
		"its last list is outdated": {
			pods: []plan.Pod{mail}, runtime: egress.Runtime{Sandboxes: []egress.Sandbox{{Pod: "mail", Addresses: addrs{newIP}}}}, want: settled,
		},
		"only its last list has the address": {
			pods: []plan.Pod{starting}, runtime: egress.Runtime{Sandboxes: []egress.Sandbox{{Pod: "mail", Addresses: addrs{podIP}}}}, want: settled,
		},
		"the sandbox has a new address": {
			pods: []plan.Pod{mail}, runtime: listing(egress.Sandbox{Pod: "mail", Addresses: addrs{newIP}}), want: result{Translated: addrs{newIP}, Known: addrs{newIP}},
		},
		"the sandbox cannot be read": {pods: []plan.Pod{mail}, runtime: listing(egress.Sandbox{Pod: "mail"}), want: settled},
		"the sandbox is gone":        {pods: []plan.Pod{mail}, runtime: listing(), want: awaited},
		"a static pod":               {pods: []plan.Pod{mail}, runtime: listing(egress.Sandbox{Pod: "hash", Name: mail.Name, Addresses: addrs{podIP}}), want: settled},
		"an earlier pod of that name": {
			pods: []plan.Pod{mail}, runtime: listing(egress.Sandbox{Pod: "old", Name: mail.Name, Addresses: addrs{newIP}}),
			want: result{Known: addrs{newIP}, Awaited: true, Changing: true},
		},
		"an unknown pod has reused the address": {
			pods: []plan.Pod{mail}, runtime: listing(egress.Sandbox{Pod: "new", Addresses: addrs{podIP}}),
			want: result{Known: addrs{podIP}, Awaited: true, Changing: true},
		},
		"two pods seem to have the address": {pods: []plan.Pod{mail, egresstest.Pod("other", podIP)}, want: awaited},
		"a pod in the host network":         {pods: []plan.Pod{mail, onHost}, want: settled},
		"a pod that has released it":        {pods: []plan.Pod{leaving}, want: result{Changing: true}},
		"another pod starts":                {pods: []plan.Pod{mail, egresstest.Pod("other")}, want: result{Translated: addrs{podIP}, Known: addrs{podIP}, Changing: true}},
		"no selected pod":                   {pods: []plan.Pod{other}},
	} {
		r := egresstest.Plan(egresstest.Snapshot(tc.pods...)).Resolve(tc.runtime)
		got := result{Translated: slices.Collect(maps.Keys(r.Rules.Pods)), Known: r.Rules.Known, Awaited: len(r.Awaited) > 0, Changing: r.Changing}
		if diff := cmp.Diff(tc.want, got, byValue...); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWhenTheRuntimeMayHideAnAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		runtime egress.Runtime
		want    bool
	}{
		"it is unavailable":         {want: true},
		"the sandbox is unread":     {runtime: egress.Runtime{Current: true, Sandboxes: []egress.Sandbox{{Pod: "mail"}}}, want: true},
		"another sandbox is unread": {runtime: egress.Runtime{Current: true, Sandboxes: []egress.Sandbox{{Pod: "other"}}}},
		"the sandbox has been read": {runtime: egress.Runtime{Current: true, Sandboxes: []egress.Sandbox{{Pod: "mail", Addresses: []netip.Addr{podIP}}}}},
	} {
		if got := tc.runtime.MayLackAddressOf("mail"); got != tc.want {
			t.Errorf("%s: MayLackAddressOf = %t, want %t", name, got, tc.want)
		}
	}
}

// An edit ends egress at once, whereas objects that are merely missing do not.
func TestWhatCountsAsAnEdit(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*plan.Snapshot)
		want   bool
	}{
		"nothing":             {change: func(*plan.Snapshot) {}},
		"the pool":            {change: func(s *plan.Snapshot) { s.Pool.Generation++ }, want: true},
		"another pool":        {change: func(s *plan.Snapshot) { s.Pool.Name, s.Pool.Generation = "other", 7 }},
		"a missing pool":      {change: func(s *plan.Snapshot) { s.Pool = nil }},
		"a namespace's label": {change: func(s *plan.Snapshot) { s.NamespaceLabels["shop"]["team"] = "blog" }, want: true},
		"a missing namespace": {change: func(s *plan.Snapshot) { s.NamespaceLabels = nil }},
	} {
		before, after := egresstest.Snapshot(), egresstest.Snapshot()
		before.NamespaceLabels["shop"]["team"], after.NamespaceLabels["shop"]["team"] = "shop", "shop"
		tc.change(after)
		if got := egress.Grants(before)[0].EditedIn(*after); got != tc.want {
			t.Errorf("%s: EditedIn = %t, want %t", name, got, tc.want)
		}
	}
}

func TestInvalidEgressIsDenied(t *testing.T) {
	for _, e := range []v1alpha1.Egress{{PortsPerNode: 1}, {PortsPerNode: 70000}, {Except: []v1alpha1.AddressRange{"not-an-address"}}} {
		s := egresstest.Snapshot()
		s.VirtualServers[0].Spec.Egress = &e
		if denial := egress.Grants(s)[0].Denial; denial == nil || denial.Reason != v1alpha1.ReasonInvalid {
			t.Errorf("%+v is denied with %v, want the reason Invalid", e, denial)
		}
	}
}
