package plan

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

func guardedPair() Desired {
	desired := desiredOf(weights{testWeb1: 2, testWeb2: 1})
	desired.Key = testWeb.Key
	desired.State.Guard[netstate.GuardKey{VIP: testWeb.Key.Addr}] = netstate.Present{}
	return desired
}

func TestEjectedServersGetWeightZero(t *testing.T) {
	out, in := weights{testWeb1: 0, testWeb2: 1}, weights{testWeb1: 2, testWeb2: 1}
	var known Health
	for name, tc := range map[string]struct {
		change func(*Desired)
		want   weights
	}{
		"it stays in the table for its connections": {func(*Desired) {}, out},
		"it counts for the quorum": {func(d *Desired) {
			d.Policies[testWeb] = &Policy{Quorum: 3, Sorry: netip.MustParseAddr("192.0.2.99")}
		}, out},
		"only the first half is ejected": {func(*Desired) { known.Ejected[testWeb2] = ejection.Ejection{Since: noon.Add(1)} }, out},
		"the last server returns":        {func(d *Desired) { d.Unready[testWeb2] = "not ready" }, weights{testWeb1: 2}},
		"detection is disabled":          {func(d *Desired) { d.Policies[testWeb] = &Policy{NoEjection: true} }, in},
		"sh would refuse its clients":    {func(d *Desired) { d.State.Services[testWeb] = netstate.Service{Scheduler: "sh"} }, in},
	} {
		t.Run(name, func(t *testing.T) {
			desired := guardedPair()
			known = Health{Status: byPort(nil), Ejected: ejection.Set{testWeb1: {Since: noon}}}
			tc.change(&desired)
			got, memory, _ := Evaluate(desired, netstate.Observation{State: netstate.New()}, known, Memory{}, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
			if _, reported := memory.Ejected[testWeb1]; reported != (tc.want[testWeb1] == 0) || memory.QuorumLost[testWeb] {
				t.Errorf("Memory has the ejections %v and the lost quorums %v", memory.Ejected, memory.QuorumLost)
			}
		})
	}
}

func TestNextHopsOfEjectableServers(t *testing.T) {
	node := netip.MustParseAddr("192.0.2.31")
	delivery := netstate.DeliveryAddress(node)
	for name, tc := range map[string]struct{ by, own, want netip.Addr }{
		"a host":                       {want: testWeb1.Addr},
		"the director itself":          {own: testWeb1.Addr, want: testWeb.Key.Addr},
		"a pod on another node":        {by: delivery, want: node},
		"a pod behind a tunnel":        {by: node, want: node},
		"a pod on the director's node": {by: delivery, own: node, want: netstate.OwnPodsGateway4},
	} {
		desired := guardedPair()
		desired.Nodes = map[netip.Addr]netip.Addr{delivery: node}
		if tc.by.IsValid() {
			desired.Delivered = map[netstate.DestinationKey]Delivered{testWeb1: {By: tc.by, Destination: netstate.Destination{Weight: 1}}}
		}
		servers := desired.Ejectable(testWeb.Port, byPort(nil), []netip.Addr{tc.own})
		if on := servers.On(netstate.Path{To: netip.AddrPortFrom(testWeb.Key.Addr, testWeb.Port), Via: tc.want}); len(on) != 1 || on[0].Key != testWeb1 {
			t.Errorf("%s: got %v, want the first server via %s", name, servers, tc.want)
		}
	}
}

func TestOnlyTheEjectionsOfPodsTimeOut(t *testing.T) {
	for name, tc := range map[string]struct {
		pod             string
		delivered, want bool
	}{
		"a host":                    {},
		"a node":                    {pod: nodeUIDPrefix + "worker", delivered: true},
		"a pod with direct routing": {pod: "web-1", want: true},
		"a pod behind its node":     {pod: "web-1", delivered: true, want: true},
		"a pod from the checkpoint": {delivered: true, want: true},
	} {
		desired := guardedPair()
		desired.Servers = map[netstate.DestinationKey]Server{testWeb1: {Pod: tc.pod}}
		path := netstate.Path{To: netip.AddrPortFrom(testWeb.Key.Addr, testWeb.Port), Via: testWeb1.Addr}
		if tc.delivered {
			path.Via = netip.MustParseAddr("192.0.2.31")
			desired.Delivered = map[netstate.DestinationKey]Delivered{testWeb1: {By: path.Via, Destination: netstate.Destination{Weight: 1}}}
		}
		if on := desired.Ejectable(testWeb.Port, byPort(nil), nil).On(path); len(on) != 1 || on[0].Pod != tc.want {
			t.Errorf("%s: got %v, want one server with Pod = %t", name, on, tc.want)
		}
	}
}

func TestOnlyOtherHostsWithDirectRoutingNeedTheVIP(t *testing.T) {
	for name, tc := range map[string]struct {
		method netstate.Method
		pod    string
		own    netip.Addr
		want   bool
	}{
		"direct routing":      {method: netstate.DR, want: true},
		"a tunnel":            {method: netstate.TUN},
		"NAT":                 {method: netstate.NAT},
		"a pod":               {method: netstate.DR, pod: "web-1"},
		"the director itself": {method: netstate.DR, own: testWeb1.Addr},
	} {
		desired := guardedPair()
		delete(desired.State.Destinations, testWeb2)
		desired.State.Destinations[testWeb1] = netstate.Destination{Method: tc.method, Weight: 1}
		desired.Servers = map[netstate.DestinationKey]Server{testWeb1: {Pod: tc.pod}}
		if got := desired.Ejectable(testWeb.Port, byPort(nil), []netip.Addr{tc.own}); len(got) != 1 || got[0].NeedsVIP != tc.want {
			t.Errorf("%s: got %v, want one server with NeedsVIP = %t", name, got, tc.want)
		}
	}
}

func TestServersOnASilentNode(t *testing.T) {
	node := ejection.Node{Name: "lb-2", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.31"), testWeb1.Addr}}
	deliverBy := func(addr netip.Addr) func(*Desired) {
		return func(d *Desired) {
			d.Nodes = map[netip.Addr]netip.Addr{netstate.DeliveryAddress(addr): addr}
			d.Delivered = map[netstate.DestinationKey]Delivered{testWeb2: {By: netstate.DeliveryAddress(addr)}}
		}
	}
	for name, tc := range map[string]struct {
		change func(*Desired)
		want   int
	}{
		"the node itself":           {func(*Desired) {}, 1},
		"a pod behind it":           {deliverBy(node.Addresses[0]), 2},
		"a pod behind another node": {deliverBy(netip.MustParseAddr("192.0.2.32")), 1},
		"a pod with direct routing": {func(d *Desired) { d.PodNodes = map[netip.Addr]string{testWeb2.Addr: "lb-2"} }, 2},
		"detection is disabled":     {func(d *Desired) { d.Policies[testWeb] = &Policy{NoEjection: true} }, 0},
		"persistence":               {func(d *Desired) { d.State.Services[testWeb] = netstate.Service{Scheduler: "wrr", Persistence: 60} }, 0},
		"Maglev hashing": {func(d *Desired) {
			d.State.Services[testWeb] = netstate.Service{Scheduler: "mh", Flags: netstate.Fallback}
		}, 0},
	} {
		desired := guardedPair()
		tc.change(&desired)
		if got := desired.EjectableOn(node); len(got) != tc.want {
			t.Errorf("%s: got %v, want %d servers", name, got, tc.want)
		}
	}
}

func TestPausedNodeReturnsWithoutSlowStart(t *testing.T) {
	for _, ofNode := range []bool{true, false} {
		desired := guardedPair()
		desired.State.Destinations[testWeb1] = netstate.Destination{Weight: 100}
		desired.Policies[testWeb] = &Policy{Quorum: 1, Scale: 1, SlowStart: time.Minute}
		state, memory := desired.State, Memory{}
		for _, out := range []ejection.Set{nil, {testWeb1: {OfNode: ofNode}}, nil} {
			state, memory, _ = Evaluate(desired, netstate.Observation{State: state}, Health{Status: byPort(nil), Ejected: out}, memory, noon)
		}
		if weight := state.Destinations[testWeb1].Weight; (weight == 100) != ofNode {
			t.Errorf("after an ejection with OfNode = %t, the weight is %d of 100", ofNode, weight)
		}
	}
}

func TestPlanHasTheNodesOfPodsWithDirectRouting(t *testing.T) {
	s := podSnapshot(makePod("web-1", "192.168.11.101"), makePod("web-2", "192.168.11.102"))
	s.Pods[1].Node = "node-3"
	want := map[netip.Addr]string{s.Pods[0].Addresses[0]: "node-1", s.Pods[1].Addresses[0]: "node-3"}
	if diff := cmp.Diff(want, mustPlan(t, s).PodNodes, byValue...); diff != "" {
		t.Errorf("nodes (-want +got):\n%s", diff)
	}
}
