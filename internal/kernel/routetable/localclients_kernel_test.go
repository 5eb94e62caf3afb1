//go:build kernel

package routetable

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

func TestLocalClientsIgnoreRoutesOfAdjacentAddresses(t *testing.T) {
	for _, tc := range []struct{ own, gateway, vip string }{
		{"192.0.2.2/24", "", "192.0.2.100"},
		{"2001:db8::2/64", "", "2001:db8::100"},
		{"192.0.2.2/24", "192.0.2.1", "203.0.113.100"},
		{"2001:db8::2/64", "2001:db8::1", "2001:db8:113::100"},
	} {
		ns := netlab.NewNetwork(t).Host(tc.own)
		ns.Dummy("other")
		if tc.gateway != "" {
			ns.Gateway(tc.gateway)
		}
		vip := netip.MustParseAddr(tc.vip)
		clients, err := NewLocalClients(netns.Options{NetNS: ns.Path(), StateDir: t.TempDir()}, []netip.Addr{vip})
		err = errors.Join(err,
			ns.Links().RouteAdd(&netlink.Route{Dst: netdev.HostNet(vip.Next()), Type: unix.RTN_BLACKHOLE}),
			ns.Links().RouteAdd(&netlink.Route{Dst: netdev.HostNet(vip.Next().Next()), LinkIndex: ns.Link("other").Attrs().Index}))
		if err != nil {
			t.Fatal(err)
		}
		route, err := clients.routeTo(vip)
		if err = errors.Join(err, clients.Close()); err != nil || route == nil || route.LinkIndex != ns.Link("eth0").Attrs().Index {
			t.Errorf("the route to %s is %v, with error %v; want one through eth0", vip, route, err)
		}
	}
}

func TestLocalClientsExplainATentativeAddress(t *testing.T) {
	ns := netlab.New(t)
	// With this many probes, the addresses stay tentative for the whole test.
	ns.SetSysctl("ipv6/conf/default/accept_dad", "1")
	ns.SetSysctl("ipv6/conf/default/dad_transmits", "200")
	netlab.NewNetwork(t).Attach(ns, "eth0")
	own, err := netlink.ParseAddr("2001:db8::2/64")
	if err == nil {
		err = ns.Links().AddrAdd(ns.Link("eth0"), own)
	}
	if err != nil {
		t.Fatal(err)
	}
	vips := []netip.Addr{netip.MustParseAddr("2001:db8::100")}
	clients, err := NewLocalClients(netns.Options{NetNS: ns.Path(), StateDir: t.TempDir()}, vips)
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(clients.Prepare(t.Context()), clients.Close())
	if want := "no usable IPv6 address"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Prepare() = %v, want an error with %q", err, want)
	}
}
