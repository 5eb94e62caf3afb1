package reversepath

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestAsymmetricFlows(t *testing.T) {
	addr := netip.MustParseAddr
	own, other := addr("2001:db8::21"), addr("2001:db8::22")
	service := netstate.ServiceKey{Key: netstate.Key{Addr: addr("2001:db8::100")}, Protocol: netstate.TCP, Port: 80}
	at := func(server netip.Addr) netstate.DestinationKey {
		return netstate.DestinationKey{Service: service, Addr: server, Port: 80}
	}
	host := func(server netip.Addr, method netstate.Method, weight uint32) func(*plan.Desired) {
		return func(d *plan.Desired) {
			d.State.Destinations[at(server)] = netstate.Destination{Method: method, Weight: weight}
		}
	}
	podOn := func(node netip.Addr) func(*plan.Desired) {
		return func(d *plan.Desired) {
			delivery := netstate.DeliveryAddress(node)
			host(delivery, netstate.DR, 1)(d)
			d.Nodes[delivery] = node
			d.Delivered[at(node.Next().Next())] = plan.Delivered{By: delivery, Destination: netstate.Destination{Weight: 1}}
		}
	}
	directPod := func(pod netip.Addr) func(*plan.Desired) {
		return func(d *plan.Desired) {
			host(pod, netstate.DR, 1)(d)
			d.Servers[at(pod)] = plan.Server{Pod: "web"}
			d.Links = []string{"veth1"}
		}
	}
	egressOn := func(node netip.Addr) func(*plan.Desired) {
		return func(d *plan.Desired) {
			d.Nodes[netstate.DeliveryAddress(node)] = node
			d.Egress = append(d.Egress, netstate.EgressReturn{VIP: service.Key.Addr, Delivery: netstate.DeliveryAddress(node)})
		}
	}
	namePods := func(d *plan.Desired) {
		for key := range d.State.Destinations {
			d.Servers[key] = plan.Server{Pod: "web"}
		}
	}
	type changes = []func(*plan.Desired)
	for name, c := range map[string]struct {
		changes changes
		want    []flowKind
	}{
		"no server":                   {},
		"a host":                      {changes{host(other, netstate.DR, 1)}, []flowKind{localClients}},
		"a host behind a tunnel":      {changes{host(other, netstate.TUN, 1)}, []flowKind{localClients}},
		"a drained host":              {changes{host(other, netstate.DR, 0)}, nil},
		"a host with NAT":             {changes{host(other, netstate.NAT, 1)}, nil},
		"only the director itself":    {changes{host(own, netstate.DR, 1)}, nil},
		"a pod on another node":       {changes{podOn(other)}, []flowKind{localClients}},
		"pods here and elsewhere":     {changes{podOn(own), podOn(other)}, []flowKind{toOwnPods}},
		"a routed pod with DR":        {changes{directPod(addr("fd00::2"))}, []flowKind{fromOwnPods, localClients}},
		"an adjacent pod with DR":     {changes{directPod(other)}, []flowKind{localClients}},
		"a routed host beside a pod":  {changes{directPod(other), host(addr("fd00::2"), netstate.DR, 1)}, []flowKind{localClients}},
		"pods with DR and Node":       {changes{directPod(other), podOn(other), namePods}, []flowKind{localClients}},
		"a routed pod without a link": {changes{directPod(addr("fd00::2")), func(d *plan.Desired) { d.Links = nil }}, []flowKind{localClients}},
		"egress from this node":       {changes{egressOn(own)}, []flowKind{egressReplies}},
		"egress from another node":    {changes{egressOn(other)}, nil},
	} {
		desired := plan.Desired{Servers: map[netstate.DestinationKey]plan.Server{}, Stored: plan.Stored{
			Key: service.Key, State: netstate.New(), Nodes: map[netip.Addr]netip.Addr{}, Delivered: map[netstate.DestinationKey]plan.Delivered{},
		}}
		for _, change := range c.changes {
			change(&desired)
		}
		address := netip.PrefixFrom(own, 64)
		placement := &netstate.Placement{Primary: "eth0", Connected: netstate.Networks{{Link: "eth0", Address: address}}}
		var got []flowKind
		for _, f := range asymmetricFlows(&desired, placement, []netip.Prefix{address}) {
			got = append(got, f.kind)
		}
		slices.Sort(got)
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
