package egress_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress/egresstest"
)

var (
	addr  = netip.MustParseAddr
	podIP = addr("10.244.1.2")
)

// converge lets the agent report, and returns the director's first reason and its number of ranges.
func converge(s *plan.Snapshot) (reason string, returns int) {
	node := s.Nodes[egresstest.Node]
	node.Egress = egresstest.Plan(s).Reports
	s.Nodes[egresstest.Node] = node
	desired := plan.Desired{Stored: plan.Stored{Nodes: map[netip.Addr]netip.Addr{}}}
	if problems := egress.AddReturns(s, &desired)[egresstest.Name].Problems; len(problems) > 0 {
		reason = problems[0].Reason
	}
	return reason, len(desired.Egress)
}

func addOlder(s *plan.Snapshot, address v1alpha1.IPAddress) {
	older := s.VirtualServers[0].DeepCopy()
	older.Name = "older"
	older.CreationTimestamp.Time = older.CreationTimestamp.Add(-time.Hour)
	older.Spec.Addresses[0] = address
	older.Spec.Ports[0].Port++
	s.VirtualServers = append(s.VirtualServers, *older)
}

func TestReasons(t *testing.T) {
	const denied, unsupported = v1alpha1.ReasonEgressNotAllowed, v1alpha1.ReasonEgressUnsupported
	type site = *plan.Snapshot
	secondNode := func(s site) {
		s.Pods = append(s.Pods, egresstest.Pod("mail", podIP.Next()))
		s.Pods[1].Node = "b"
	}
	for name, tc := range map[string]struct {
		change  func(site)
		reason  string
		returns int
	}{
		"an unready pod":           {func(site) {}, "", 1},
		"a pod without an address": {func(s site) { s.Pods[0].Addresses = nil }, "", 1},
		"a terminating pod":        {func(s site) { s.Pods[0].Terminating = true }, "", 1},
		"a finished pod":           {func(s site) { s.Pods[0].Finished = true }, "", 0},
		"another namespace's pod":  {func(s site) { s.Pods[0].Name.Namespace = "other" }, "", 0},
		"a grant for another address": {func(s site) {
			s.Pool.Spec.Allow[0].Egress = ""
			s.Pool.Spec.Allow = append(s.Pool.Spec.Allow, v1alpha1.AllowRule{Addresses: []v1alpha1.AddressRange{"192.0.2.1"}, Egress: "Allowed"})
		}, denied, 0},
		"a grant for another namespace": {func(s site) {
			s.Pool.Spec.Allow = slices.Repeat(s.Pool.Spec.Allow, 2)
			s.Pool.Spec.Allow[0].Egress = ""
			s.Pool.Spec.Allow[1].NamespaceSelector.MatchLabels = map[string]string{"team": "other"}
		}, denied, 0},
		"no pod network":         {func(s site) { s.Pool.Spec.Egress = nil }, denied, 0},
		"another pod network":    {func(s site) { s.Pods[0].Addresses[0] = addr("10.9.0.1") }, unsupported, 0},
		"no guard":               {func(s site) { s.Pool.Spec.Guard = v1alpha1.GuardDisabled }, unsupported, 0},
		"racks":                  {func(s site) { s.Pool.Spec.BGP = &v1alpha1.BGP{RackLabel: "rack"} }, unsupported, 0},
		"anycast":                {func(s site) { s.Pool.Spec.BGP = &v1alpha1.BGP{Withdraw: v1alpha1.WithdrawWhenUnavailable} }, unsupported, 0},
		"direct routing":         {func(s site) { s.VirtualServers[0].Spec.ForwardingMethod = "DR" }, unsupported, 0},
		"hostNetwork":            {func(s site) { s.Pods[0].HostNetwork = true }, unsupported, 0},
		"a node behind a router": {func(s site) { s.Nodes["a"].Addresses[0] = addr("192.168.13.1") }, unsupported, 0},
		"the address is taken":   {func(s site) { addOlder(s, "192.168.11.200") }, v1alpha1.ReasonConflict, 1},
		"the pod is taken":       {func(s site) { addOlder(s, "192.168.11.201") }, v1alpha1.ReasonConflict, 0},
		"a node without agent":   {secondNode, v1alpha1.ReasonPending, 1},
		"a lost status": {func(s site) {
			converge(s)
			s.VirtualServers[0].Status.Egress = nil
		}, "", 1},
		"too many nodes": {func(s site) {
			secondNode(s)
			s.VirtualServers[0].Spec.Egress.PortsPerNode = 61440
			s.VirtualServers[0].Status.Egress.Ranges[0].Ports.Last = 65535
		}, v1alpha1.ReasonNoPortRange, 1},
	} {
		s := egresstest.Snapshot(egresstest.Pod("mail", podIP))
		tc.change(s)
		if reason, returns := converge(s); reason != tc.reason || returns != tc.returns {
			t.Errorf("%s: got the reason %q and %d ranges, want %q and %d", name, reason, returns, tc.reason, tc.returns)
		}
	}
}

func TestNamespacesShareNoAddress(t *testing.T) {
	for _, egressCameFirst := range []bool{false, true} {
		s := egresstest.Snapshot()
		addOlder(s, "192.168.11.200")
		mail, other := &s.VirtualServers[0], &s.VirtualServers[1]
		other.Namespace = "other"
		other.Spec.Egress = nil
		claim := &v1alpha1.AddressClaimSpec{DirectorPoolName: s.Pool.Name}
		for _, vs := range []*v1alpha1.VirtualServer{mail, other} {
			vs.Labels = map[string]string{v1alpha1.LabelService: vs.Name}
			vs.Spec.ServiceName = vs.Name
			vs.Spec.PodSelector = nil
			claim.Holders = append(claim.Holders, v1alpha1.AddressHolder{
				Namespace: vs.Namespace, Service: vs.Name,
			})
		}
		s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{egresstest.VIP: claim}
		if !egressCameFirst {
			mail.Status.Egress = nil
		}
		_, rejection := s.Admitter().Admit(other)
		denial := egress.Grants(s)[0].Denial
		if (rejection != nil) != egressCameFirst || (denial != nil) == egressCameFirst {
			t.Errorf("egress came first: %t; egress gets %v, and the other Service %v", egressCameFirst, denial, rejection)
		}
	}
}

func TestDestinations(t *testing.T) {
	s := egresstest.Snapshot(egresstest.Pod("mail", podIP))
	s.VirtualServers[0].Spec.Egress = &v1alpha1.Egress{
		Destinations: []v1alpha1.AddressRange{"10.0.0.0/8", "128.0.0.0/1", "::/0"}, Except: []v1alpha1.AddressRange{"10.0.0.53"},
	}
	rules := egresstest.Plan(s).Rules
	for server, want := range map[string]bool{
		"10.0.0.52": true, "192.0.2.1": true, "10.0.0.53": false, "11.0.0.0": false, "10.244.9.9": false, "169.254.20.10": false, "224.0.0.1": false,
	} {
		if got := rules.Applies(egresstest.VIP, addr(server)); got != want {
			t.Errorf("%s sees the VIP: %t, want %t", server, got, want)
		}
	}
}

func TestFinishedPodDoesNotKeepItsAddress(t *testing.T) {
	finished := egresstest.Pod("job", podIP)
	finished.Finished = true
	node := egresstest.Plan(egresstest.Snapshot(finished, egresstest.Pod("mail", podIP)))
	if got := node.Resolve(egress.Runtime{}).Rules.Pods[podIP]; got != egresstest.VIP {
		t.Errorf("the running pod has the VIP %v, want %v", got, egresstest.VIP)
	}
}
