package lasthop

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// forwardingTo returns the state of a node with one service and its pod.
func forwardingTo(pod string) netstate.LastHop {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}
	backend := netstate.Backend{Addr: netip.MustParseAddr(pod), Port: 8080, Weight: 1}
	return netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{service: {}},
		Services:  map[netstate.ServiceKey]netstate.Backends{service: {Pods: []netstate.Backend{backend}}},
	}
}

func TestFailedRequests(t *testing.T) {
	newHop := func(n *faults.Node) *LastHop { return &LastHop{NetNS: n.FD, Timeout: time.Minute} }
	onExisting := func(operation func(*LastHop) error) faults.Scenario {
		return func(n *faults.Node) func() error {
			hop := newHop(n)
			n.Must(hop.Set(t.Context(), forwardingTo("10.244.0.1")))
			return func() error { return operation(hop) }
		}
	}
	filter := TunnelFilter{Timeout: time.Minute}
	rules := TunnelRules{VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, Directors: []netip.Addr{netip.MustParseAddr("198.51.100.1")}}
	for name, scenario := range map[string]faults.Scenario{
		"create": func(n *faults.Node) func() error {
			hop := newHop(n)
			return func() error { return hop.Set(t.Context(), forwardingTo("10.244.0.1")) }
		},
		"update": onExisting(func(hop *LastHop) error { return hop.Set(t.Context(), forwardingTo("10.244.0.2")) }),
		"remove": onExisting(func(hop *LastHop) error { return hop.Remove(t.Context()) }),
		"filter tunnels": func(*faults.Node) func() error {
			return func() error { return filter.Set(t.Context(), rules) }
		},
		"remove the tunnel filter": func(n *faults.Node) func() error {
			n.Must(filter.Set(t.Context(), rules))
			return func() error { return filter.Remove(t.Context()) }
		},
	} {
		t.Run(name, func(t *testing.T) { faults.Sweep(t, scenario) })
	}
}
