//go:build kernel

package kernel_test

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// wantListed checks whether the VIPs are on an interface that is up, which is how `hostname -I` selects addresses.
// The guest lacks that command, so the rig's scenarios with systemd run it.
func (l *lab) wantListed(want bool) {
	l.t.Helper()
	if up := l.director.Link(netstate.DummyLink).Attrs().Flags&net.FlagUp != 0; up != want {
		l.t.Errorf("%s is up: %t, want %t", netstate.DummyLink, up, want)
	}
}

// wantForwarded checks both VIPs of web4 and web6, and that an audit finds nothing to repair.
func (l *lab) wantForwarded(want netstate.State) {
	l.t.Helper()
	wantState(l.t, l.kernel, want)
	count(l.t, l.client, "tcp", vip4+":80", 1)
	count(l.t, l.client, "tcp", "["+vip6+"]:80", 1)
	count(l.t, l.director, "tcp", vip4+":80", 1)
	digests, err := l.kernel.Digests(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	for _, key := range want.Keys() {
		if digest, ok := l.kernel.DigestOf(key, want.Of(key)); !ok || digest != digests[key] {
			l.t.Errorf("an audit would take %s for changed", key)
		}
	}
}

// wantDeleted deletes all VIPs, and checks that they are no longer local addresses.
func (l *lab) wantDeleted() {
	l.t.Helper()
	reconcile(l.t, l.kernel, netstate.New())
	for _, vip := range []string{vip4, vip6} {
		// The kernel removes the local route of an IPv6 address before it acknowledges the deletion.
		routes, _ := l.director.Links().RouteGet(net.ParseIP(vip))
		if len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL {
			l.t.Errorf("the deleted VIP %s is still local", vip)
		}
	}
}

func TestVIPsOfANewNodeAreNotListedAsItsAddresses(t *testing.T) {
	l := newLab(t)
	l.director.Address("eth0", "192.0.2.3/24")
	want := l.program(guarded, web4+web6)
	l.wantForwarded(want)
	l.wantListed(false)

	t.Log("the source changes")
	want = l.program(guarded, strings.Replace(web4, "src 192.0.2.2", "src 192.0.2.3", 1)+web6)
	l.wantForwarded(want)
	if routes := l.director.LocalRoutes(netip.MustParseAddr(vip4)); len(routes) != 1 {
		t.Errorf("the local routes are %v, want one", routes)
	}

	for name, damage := range map[string]func() error{
		"the addresses": func() error {
			l.director.DeleteAddress(netstate.DummyLink, vip4+"/32")
			l.director.DeleteAddress(netstate.DummyLink, vip6+"/128")
			return nil
		},
		"the local route": func() error { l.director.DeleteLocalRoutes(netip.MustParseAddr(vip4)); return nil },
		"the device":      func() error { return l.kernel.Links.Delete(netstate.DummyLink) },
	} {
		t.Log("another program deletes", name)
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		if err := l.kernel.RepairGuardAndDevice(t.Context()); err != nil {
			t.Fatal(err)
		}
		reconcile(t, l.kernel, want)
		l.wantForwarded(want)
		l.wantListed(false)
	}
	l.wantDeleted()
}

func TestADeviceThatIsUpStaysUp(t *testing.T) {
	l := newLab(t)
	want := l.program(guarded, web4+web6)
	l.director.Up(netstate.DummyLink) // Another program may do that.
	l.wantForwarded(want)

	t.Log("a new process starts")
	l.kernel = open(t, l.director)
	prepare(t, l.kernel, guarded)
	l.wantListed(true)
	l.wantForwarded(want)
	l.wantDeleted()
}

func TestVIPsAreRestoredAfterAnotherProgramSetsTheDeviceDown(t *testing.T) {
	l := newLab(t)
	want := l.program(guarded, web4+web6)
	l.director.Dummy("other0")
	for _, keep := range []string{"0", "1"} {
		t.Log("keep_addr_on_down is", keep)
		l.director.SetSysctl("ipv6/conf/all/keep_addr_on_down", keep)
		l.director.Address("other0", vip6+"/128") // Its local route must not count as ours.
		l.director.Up(netstate.DummyLink)
		l.director.Down(netstate.DummyLink)
		l.program(guarded, web4+web6)
		l.director.DeleteAddress("other0", vip6+"/128")
		l.wantForwarded(want)
	}
}

func TestAVIPThatAnotherDeviceHasToo(t *testing.T) {
	l := newLab(t)
	l.director.Dummy("other0")
	l.director.Address("other0", vip4+"/32")
	vip := netip.MustParseAddr(vip4)
	for _, source := range []string{"", " src 192.0.2.2", ""} {
		// Without a source, our route follows that of the other device.
		wantState(t, l.kernel, l.program(unguarded, "address 192.0.2.100 dev dummy-lvs"+source+"\n"))
		if routes := l.director.LocalRoutes(vip); len(routes) != 2 {
			t.Errorf("with the source %q, the local routes are %v, want one for each device", source, routes)
		}
	}
	reconcile(t, l.kernel, netstate.New())
	if routes := l.director.LocalRoutes(vip); len(routes) != 1 || routes[0].LinkIndex != l.director.Link("other0").Attrs().Index {
		t.Errorf("the local routes are %v, want only that of the other device", routes)
	}
}

// BGP sites often discard the unused addresses of a range.
func TestAVIPIsRestoredInsideADiscardedRange(t *testing.T) {
	for _, kind := range []int{unix.RTN_BLACKHOLE, unix.RTN_PROHIBIT, unix.RTN_UNREACHABLE} {
		l := newLab(t)
		vip := netip.MustParseAddr(vip4)
		if err := l.director.Links().RouteAdd(&netlink.Route{Dst: netdev.HostNet(vip), Type: kind}); err != nil {
			t.Fatal(err)
		}
		l.program(unguarded, standbyVIPs)
		l.director.DeleteLocalRoutes(vip)
		want := kerneltest.Parse(t, standbyVIPs)
		reconcile(t, l.kernel, want)
		wantState(t, l.kernel, want)
	}
}
