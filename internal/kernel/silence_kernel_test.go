//go:build kernel

package kernel_test

import (
	"errors"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

func wantARPSettings(t *testing.T, ns *netlab.NS, want string, links ...string) {
	t.Helper()
	for _, link := range links {
		if got := ns.Sysctl("ipv4/conf/"+link+"/arp_ignore") + " " + ns.Sysctl("ipv4/conf/"+link+"/arp_announce"); got != want {
			t.Errorf("arp_ignore and arp_announce of %s are %s, want %s", link, got, want)
		}
	}
}

func TestAStandbyDoesNotAnswerARPOnASecondInterface(t *testing.T) {
	l := newLab(t)
	l.network.Attach(l.director, "eth1", "192.0.2.3/24")
	storage := netlab.NewNetwork(t)
	storage.Attach(l.director, "eth2", "198.51.100.2/24")
	l.director.Address("lo", "198.51.100.9/32")
	routedPod(t, l.director, "veth-pod", "10.244.0.5", "fd00:244::5")
	l.program(guarded, web4)
	neighbor := l.network.Host("192.0.2.30/24")
	if err := neighbor.Silent(vip4); err != nil {
		t.Error(err)
	}
	if err := errors.Join(neighbor.Ping("192.0.2.3"), storage.Host("198.51.100.30/24").Ping("198.51.100.9")); err != nil {
		t.Errorf("the node's own addresses: %v", err)
	}
	wantARPSettings(t, l.director, "0 0", "all", "default", "lo", "eth2", "veth-pod")

	l.director.SetSysctl("ipv4/conf/eth1/arp_ignore", "0")
	if err := l.kernel.RepairSettings(t.Context(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	wantARPSettings(t, l.director, "1 2", "eth1")
	if !l.kernel.AnsweredARP() {
		t.Error("the answers on eth1 are not reported, so neighbors would keep its address")
	}
	if err := l.kernel.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantARPSettings(t, l.director, "0 0", "eth0", "eth1")
}

func TestTheSettingsOfASecondInterfaceFollowIt(t *testing.T) {
	lan, dir := netlab.NewNetwork(t), t.TempDir()
	ns := lan.Host(director4 + "/24")
	// Each step uses a new client, because the record must suffice.
	wantAfterPrepare := func(link, want string) {
		t.Helper()
		prepare(t, openAt(t, ns, dir), guarded)
		wantARPSettings(t, ns, want, link)
	}
	lan.Attach(ns, "eth1", "192.0.2.3/24")
	wantAfterPrepare("eth1", "1 2")

	t.Log("the announcement interface loses its address")
	ns.DeleteAddress("eth0", director4+"/24")
	wantAfterPrepare("eth1", "1 2")
	ns.Address("eth0", director4+"/24")

	t.Log("the second interface is renamed, and moves to another network")
	ns.Down("eth1")
	if err := ns.Links().LinkSetName(ns.Link("eth1"), "second"); err != nil {
		t.Fatal(err)
	}
	ns.Up("second")
	wantAfterPrepare("second", "1 2")
	ns.DeleteAddress("second", "192.0.2.3/24")
	ns.Address("second", "198.51.100.2/24")
	wantAfterPrepare("second", "0 0")

	t.Log("it returns, and is then replaced by one with the administrator's own settings")
	ns.Address("second", "192.0.2.3/24")
	wantAfterPrepare("second", "1 2")
	if err := ns.Links().LinkDel(ns.Link("second")); err != nil {
		t.Fatal(err)
	}
	lan.Attach(ns, "second", "192.0.2.3/24")
	ns.SetSysctl("ipv4/conf/second/arp_ignore", "1")
	wantAfterPrepare("second", "1 2")
	if err := openAt(t, ns, dir).Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantARPSettings(t, ns, "1 0", "second")
}
