//go:build kernel

package routetable_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	director4 = "192.0.2.2"
	pod4      = "10.244.0.5"
	pod6      = "fd00::5"
)

func openNamespace(t *testing.T, host *netlab.NS) *netns.Namespace {
	t.Helper()
	ns, err := netns.Open(netns.Options{NetNS: host.Path(), StateDir: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ns.Close() })
	return ns
}

func open(t *testing.T, host *netlab.NS) *routetable.Resolver {
	t.Helper()
	ns := openNamespace(t, host)
	return routetable.NewResolver(ns, netdev.New(ns, func(netip.Addr) bool { return false }))
}

// routedNamespace returns a namespace with every kind of route.
func routedNamespace(t *testing.T) *netlab.NS {
	t.Helper()
	ns := netlab.New(t)
	ns.SetSysctl("ipv6/conf/default/accept_dad", "0")
	ns.Dummy("eth0")
	ns.Address("eth0", director4+"/24")
	ns.Address("eth0", "2001:db8::2/64")
	ns.Dummy("veth-pod")
	add := func(dst string, route netlink.Route) {
		t.Helper()
		prefix, err := netlink.ParseIPNet(dst)
		if err != nil {
			t.Fatal(err)
		}
		route.Dst = prefix
		if err := ns.Links().RouteAdd(&route); err != nil {
			t.Fatalf("adding the route to %s: %v", dst, err)
		}
	}
	toPod := netlink.Route{LinkIndex: ns.Link("veth-pod").Attrs().Index, Scope: netlink.SCOPE_LINK}
	add(pod4+"/32", toPod)
	add(pod6+"/128", toPod)
	add("10.1.0.0/16", netlink.Route{Gw: net.ParseIP("192.0.2.1")})
	add("fd01::/32", netlink.Route{Gw: net.ParseIP("2001:db8::1")})
	add("10.2.0.0/16", netlink.Route{Via: &netlink.Via{AddrFamily: unix.AF_INET6, Addr: net.ParseIP("2001:db8::1")}, LinkIndex: ns.Link("eth0").Attrs().Index})
	add("10.3.0.0/16", netlink.Route{Type: unix.RTN_UNREACHABLE})
	add("10.4.0.0/16", netlink.Route{Type: unix.RTN_BLACKHOLE})
	add("10.5.0.0/16", netlink.Route{Type: unix.RTN_PROHIBIT})
	add("fd03::/32", netlink.Route{Type: unix.RTN_UNREACHABLE, LinkIndex: ns.Link("lo").Attrs().Index})
	return ns
}

func TestReach(t *testing.T) {
	ns := routedNamespace(t)
	client := open(t, ns)
	for addr, want := range map[string]routetable.Reach{
		"192.0.2.77":      {Link: "eth0"},
		"2001:db8::77":    {Link: "eth0"},
		pod4:              {Link: "veth-pod"},
		pod6:              {Link: "veth-pod"},
		"10.1.2.3":        {Link: "eth0", Gateway: netip.MustParseAddr("192.0.2.1")},
		"fd01::7":         {Link: "eth0", Gateway: netip.MustParseAddr("2001:db8::1")},
		"10.2.2.3":        {Link: "eth0", Gateway: netip.MustParseAddr("2001:db8::1")},
		director4:         {Link: "lo", Local: true},
		"2001:db8::2":     {Link: "lo", Local: true},
		"10.3.2.3":        {},
		"10.4.2.3":        {},
		"10.5.2.3":        {},
		"fd03::7":         {},
		"203.0.113.1":     {},
		"2001:db8:ffff::": {},
		"192.0.2.255":     {}, // broadcast
		"224.0.0.9":       {},
	} {
		got, err := client.Reach(t.Context(), netip.MustParseAddr(addr))
		if err != nil {
			t.Errorf("Reach(%s) = %v", addr, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("Reach(%s) (-want +got):\n%s", addr, diff)
		}
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := client.Reach(ended, netip.MustParseAddr(pod4)); !errors.Is(err, context.Canceled) {
		t.Errorf("Reach() with a canceled context = %v", err)
	}
}

func TestNextHopsOmitTheGatewaysOfOwnPods(t *testing.T) {
	host := routedNamespace(t)
	ns := openNamespace(t, host)
	links := netdev.New(ns, nil)
	delivery := routetable.NewDelivery(ns, links)
	delivery.SetUplinks("eth0", nil, false)
	nodes := map[netip.Addr]netip.Addr{}
	for _, text := range []string{director4, "2001:db8::2", "192.0.2.3"} {
		node := netip.MustParseAddr(text)
		nodes[netstate.DeliveryAddress(node)] = node
	}
	if err := delivery.SetNodes(t.Context(), nodes); err != nil {
		t.Fatal(err)
	}
	hops, _, err := routetable.NewResolver(ns, links).NextHops(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, hop := range hops {
		got = append(got, hop.Addr.String())
	}
	if diff := cmp.Diff([]string{"192.0.2.1", "192.0.2.3", "2001:db8::1"}, got); diff != "" {
		t.Errorf("NextHops() (-want +got):\n%s", diff)
	}
}

func TestWatchRoutesSignalsEveryChange(t *testing.T) {
	ns := routedNamespace(t)
	client := open(t, ns)
	ctx, end := context.WithCancel(t.Context())
	changed, err := client.WatchRoutes(ctx)
	if err != nil {
		t.Fatal(err)
	}
	links := ns.Links()
	prefix, _ := netlink.ParseIPNet("10.9.0.0/16")
	route := &netlink.Route{Dst: prefix, Gw: net.ParseIP("192.0.2.1")}
	rule := netlink.NewRule()
	rule.Family, rule.Table, rule.Priority = unix.AF_INET, 100, 1000
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"a route", func() error { return links.RouteAdd(route) }},
		{"a deleted route", func() error { return links.RouteDel(route) }},
		{"a rule", func() error { return links.RuleAdd(rule) }},
		{"an address", func() error { ns.Address("eth0", "192.0.2.3/24"); return nil }},
		{"an IPv6 address", func() error { ns.Address("eth0", "2001:db8::3/64"); return nil }},
		{"an interface", func() error { ns.Dummy("veth-other"); return nil }},
		{"a deleted interface", func() error { return links.LinkDel(ns.Link("veth-pod")) }},
	} {
		if err := step.do(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		select {
		case _, open := <-changed:
			if !open {
				t.Fatalf("%s: the watch ended", step.name)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s: no signal", step.name)
		}
		// One step may cause several signals.
		for quiet := false; !quiet; {
			select {
			case <-changed:
			case <-time.After(300 * time.Millisecond):
				quiet = true
			}
		}
	}
	end()
	for range changed {
	}
}
