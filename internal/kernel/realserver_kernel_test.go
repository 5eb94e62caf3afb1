//go:build kernel

package kernel_test

import (
	"maps"
	"net/netip"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// loAddresses maps addresses on lo to their labels.
func loAddresses(t *testing.T, ns *netlab.NS) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, a := range ns.Addresses("lo", unix.AF_UNSPEC) {
		found[a.IPNet.String()] = a.Label
	}
	return found
}

func arpSettings(ns *netlab.NS) map[string]string {
	values := map[string]string{}
	for _, name := range []string{
		"ipv4/conf/lo/arp_ignore", "ipv4/conf/all/arp_ignore", "ipv4/conf/lo/arp_announce", "ipv4/conf/all/arp_announce",
	} {
		values[name] = ns.Sysctl(name)
	}
	return values
}

func TestARealServerOnAHost(t *testing.T) {
	ns, dir := netlab.New(t), t.TempDir()
	ns.SetSysctl("ipv4/conf/all/arp_announce", "1")
	// An administrator has added one VIP as lo:0.
	ns.LabeledAddress("lo", "192.0.2.201/32", "lo:0")
	found, before := arpSettings(ns), loAddresses(t, ns)

	server, err := loopback.NewRealServer(netns.Options{NetNS: ns.Path(), StateDir: dir, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close() //nolint:errcheck // only the kernel state matters
	steps := []struct {
		vips []string
		want map[string]string // in addition to the initial addresses
	}{
		{[]string{vip4, vip6}, map[string]string{vip4 + "/32": "lo:1", vip6 + "/128": ""}},
		{[]string{vip4, vip6}, map[string]string{vip4 + "/32": "lo:1", vip6 + "/128": ""}},
		{[]string{"192.0.2.201", vip4, "192.0.2.202"}, map[string]string{vip4 + "/32": "lo:1", "192.0.2.202/32": "lo:2"}},
		{[]string{"192.0.2.202"}, map[string]string{"192.0.2.202/32": "lo:2"}},
	}
	for i, step := range steps {
		var vips []netip.Addr
		for _, v := range step.vips {
			vips = append(vips, netip.MustParseAddr(v))
		}
		if err := server.Prepare(t.Context(), vips); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{}
		for _, m := range []map[string]string{before, step.want} {
			maps.Copy(want, m)
		}
		if diff := cmp.Diff(want, loAddresses(t, ns)); diff != "" {
			t.Errorf("step %d: addresses on lo (-want +got):\n%s", i, diff)
		}
	}
	want := map[string]string{
		"ipv4/conf/lo/arp_ignore": "1", "ipv4/conf/all/arp_ignore": "1",
		"ipv4/conf/lo/arp_announce": "2", "ipv4/conf/all/arp_announce": "2",
	}
	if diff := cmp.Diff(want, arpSettings(ns)); diff != "" {
		t.Errorf("settings (-want +got):\n%s", diff)
	}

	// Another process, which prepared nothing, cleans up.
	after, err := loopback.NewRealServer(netns.Options{NetNS: ns.Path(), StateDir: dir, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer after.Close() //nolint:errcheck // only the kernel state matters
	for range 2 {
		if err := after.Restore(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(found, arpSettings(ns)); diff != "" {
		t.Errorf("restored settings (-found +got):\n%s", diff)
	}
	if diff := cmp.Diff(before, loAddresses(t, ns)); diff != "" {
		t.Errorf("restored addresses (-before +got):\n%s", diff)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("the record is left: %v, %v", entries, err)
	}
}

// Only the director may answer ARP and NDP for the VIP.
func TestARealServerDoesNotAnswerForTheVIP(t *testing.T) {
	network := netlab.NewNetwork(t)
	client := network.Host(client4+"/24", "2001:db8::10/64")
	host := network.Host("192.0.2.21/24", "2001:db8::21/64")
	prepareServer(t, host)
	for _, vip := range []string{vip4, vip6} {
		if err := client.Silent(vip); err != nil {
			t.Error(err)
		}
	}
	// Control: it does answer for its own addresses.
	for _, addr := range []string{"192.0.2.21", "2001:db8::21"} {
		if err := client.Ping(addr); err != nil {
			t.Errorf("ping %s: %v", addr, err)
		}
	}
}
