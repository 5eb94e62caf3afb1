//go:build kernel

package kernel_test

import (
	"net"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// These tests check that a VIP does not look like an address of the node to other programs.

const (
	standbyVIPs = "address 192.0.2.100 dev dummy-lvs src 192.0.2.2\naddress 2001:db8::100 dev dummy-lvs\n"
	loneVIPs    = standbyVIPs + "address 192.0.2.100 dev eth0\naddress 2001:db8::100 dev eth0\n"
)

// wantHidden checks the VIPs of a lone director.
func (l *lab) wantHidden() {
	l.t.Helper()
	for family, want := range map[int]string{unix.AF_INET: director4, unix.AF_INET6: "2001:db8::2"} {
		if first := l.director.Addresses("eth0", family)[0].IP.String(); first != want {
			l.t.Errorf("the first address of eth0 is %s, want the node's own", first)
		}
	}
	if vips := l.director.Addresses(netstate.DummyLink, unix.AF_INET); len(vips) != 1 || vips[0].Scope != unix.RT_SCOPE_NOWHERE {
		l.t.Errorf("%s has %#v, want one address with the scope nowhere", netstate.DummyLink, vips)
	}
	l.wantResolved(true)
}

// wantResolved checks whether the kernel answers a host that has no neighbor entries.
func (l *lab) wantResolved(want bool) {
	l.t.Helper()
	for _, vip := range []string{vip4, vip6} {
		_ = l.client.Links().NeighDel(&netlink.Neigh{LinkIndex: l.client.Link("eth0").Attrs().Index, IP: net.ParseIP(vip)})
		check := l.client.Silent
		if want {
			check = l.client.Ping
		}
		if err := check(vip); err != nil {
			l.t.Errorf("%s: %v", vip, err)
		}
	}
}

func TestKernelAnswersForHiddenVIPs(t *testing.T) {
	l := newLab(t)
	l.director.SetSysctl("ipv6/conf/all/forwarding", "1")
	l.director.SetSysctl("ipv6/neigh/eth0/proxy_delay", "0") // A late answer would count as silence.
	wantState(t, l.kernel, l.program(unguarded, loneVIPs))
	l.wantHidden()

	t.Log("proxy entries stop working with forwarding")
	l.director.SetSysctl("ipv6/conf/all/forwarding", "0")
	prepare(t, l.kernel, unguarded)
	l.wantResolved(true)
	l.director.SetSysctl("ipv6/conf/all/forwarding", "1")
	prepare(t, l.kernel, unguarded)
	l.wantHidden()

	t.Log("a new process becomes a standby")
	l.kernel = open(t, l.director)
	l.program(unguarded, standbyVIPs)
	l.wantResolved(false)
}

func TestRealServerHidesItsVIP(t *testing.T) {
	addresses := newLab(t).servers[0].Addresses("lo", unix.AF_INET)
	if !slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.IP.String() == vip4 && a.Scope == unix.RT_SCOPE_HOST }) {
		t.Errorf("lo has %#v, want %s with host scope", addresses, vip4)
	}
}
