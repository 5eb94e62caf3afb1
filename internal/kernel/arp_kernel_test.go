//go:build kernel

package kernel_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestTheAnnouncementInterfaceChanges(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	ns.Dummy("eth1")
	found := read(ns)
	before := openAt(t, ns, dir)
	prepare(t, before, guarded)
	want := kerneltest.Parse(t, web4)
	reconcile(t, before, kerneltest.Parse(t, web4+"address 192.0.2.100 dev eth0\n"))

	// A new process starts with another interface.
	after := openAt(t, ns, dir)
	prepare(t, after, netstate.Node{Interface: "eth1", Guard: true})
	got := read(ns)
	for name, value := range found {
		if strings.Contains(name, "eth0") && !strings.Contains(name, "/arp_") && got[name] != value {
			t.Errorf("%s = %s, want the original %s", name, got[name], value)
		}
	}
	// Otherwise eth0 would answer for the VIPs if it shared a network with eth1.
	if value := ns.Sysctl("ipv4/conf/eth0/arp_ignore"); value != "1" {
		t.Errorf("arp_ignore of eth0 = %s, want 1", value)
	}
	if value := ns.Sysctl("ipv4/conf/eth1/accept_local"); value != "1" {
		t.Errorf("accept_local of eth1 = %s, want 1", value)
	}
	if addrs := ns.Addresses("eth0", unix.AF_INET); len(addrs) != 1 {
		t.Errorf("eth0 has %v, want the node's address alone", addrs)
	}
	wantState(t, after, want)
	if err := after.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(found, read(ns)); diff != "" {
		t.Errorf("restored settings (-found +got):\n%s", diff)
	}
}

// With these values of all/arp_ignore the kernel would answer, and the interface's own setting
// cannot override 3 or 4.
func TestAStandbyDoesNotAnswerARPForVIPs(t *testing.T) {
	for _, value := range []string{"0", "3", "4"} {
		t.Run("arp_ignore "+value, func(t *testing.T) {
			l := newLab(t)
			l.director.SetSysctl("ipv4/conf/all/arp_ignore", value)
			l.program(guarded, web4)
			neighbor := l.network.Host("192.0.2.30/24")
			if err := neighbor.Silent(vip4); err != nil {
				t.Error(err)
			}
			if err := neighbor.Ping(director4); err != nil {
				t.Errorf("the node's own address: %v", err)
			}
			if err := l.kernel.Restore(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := l.director.Sysctl("ipv4/conf/all/arp_ignore"); got != value {
				t.Errorf("arp_ignore is %s in the end, want %s", got, value)
			}
		})
	}
}
