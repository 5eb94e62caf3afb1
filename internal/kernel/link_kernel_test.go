//go:build kernel

package kernel_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestWatchLinkFollowsTheInterface(t *testing.T) {
	network := netlab.NewNetwork(t)
	host := network.Host(director4 + "/24")
	client := open(t, host)
	ctx, cancel := context.WithCancel(t.Context())
	states, err := client.Links.WatchLink(ctx, "eth0")
	if err != nil {
		t.Fatal(err)
	}
	links := host.Links()
	mac, _ := net.ParseMAC("02:00:00:00:00:99")
	steps := []struct {
		name string
		do   func() error
		want func(netdev.Link) bool
	}{
		{"initial state", func() error { return nil }, func(l netdev.Link) bool {
			return l.Exists() && l.Up && l.Running && l.Kind == "veth" && has(l, director4+"/24")
		}},
		{
			"carrier lost", func() error { return network.Links().LinkSetDown(network.Link("port1")) },
			func(l netdev.Link) bool { return l.Up && !l.Running },
		},
		{
			"carrier restored", func() error { return network.Links().LinkSetUp(network.Link("port1")) },
			func(l netdev.Link) bool { return l.Running },
		},
		{
			"another MAC", func() error { return links.LinkSetHardwareAddr(host.Link("eth0"), mac) },
			func(l netdev.Link) bool { return l.MAC.String() == mac.String() },
		},
		{
			"another address", func() error { host.Address("eth0", "192.0.2.3/24"); return nil },
			func(l netdev.Link) bool { return has(l, "192.0.2.3/24") },
		},
		{
			"interface deleted", func() error { return links.LinkDel(host.Link("eth0")) },
			func(l netdev.Link) bool { return !l.Exists() },
		},
		{
			"interface recreated", func() error { network.Attach(host, "eth0", director4+"/24"); return nil },
			func(l netdev.Link) bool { return l.Running && has(l, director4+"/24") },
		},
	}
	for _, step := range steps {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		limit := time.After(time.Minute)
		for arrived := false; !arrived; {
			select {
			case l := <-states:
				arrived = step.want(l)
			case <-limit:
				t.Fatalf("%s: not reported", step.name)
			}
		}
	}
	cancel()
	limit := time.After(time.Minute)
	for open := true; open; {
		select {
		case _, open = <-states:
		case <-limit:
			t.Fatal("the channel is not closed")
		}
	}
	if _, err := client.Links.Link(t.Context(), "eth7"); !errors.Is(err, netdev.ErrNoLink) {
		t.Errorf("Link() = %v, want ErrNoLink", err)
	}
}

// A director must announce again after a bond fails over, so that switches learn the new port.
func TestWatchLinkSeesABondSwitchOver(t *testing.T) {
	network := netlab.NewNetwork(t)
	host := network.Host(director4 + "/24")
	network.Attach(host, "eth1", "192.0.2.9/24")
	links := host.Links()
	bond := netlink.NewLinkBond(netlink.LinkAttrs{Name: "bond0"})
	bond.Mode, bond.Miimon = netlink.BOND_MODE_ACTIVE_BACKUP, 50
	if err := links.LinkAdd(bond); err != nil {
		t.Fatal(err)
	}
	for _, port := range []string{"eth0", "eth1"} {
		// A port must be down to join a bond.
		if err := errors.Join(links.LinkSetDown(host.Link(port)), links.LinkSetMaster(host.Link(port), bond)); err != nil {
			t.Fatal(err)
		}
	}
	if err := links.LinkSetUp(bond); err != nil {
		t.Fatal(err)
	}
	states, err := open(t, host).Links.WatchLink(t.Context(), "bond0")
	if err != nil {
		t.Fatal(err)
	}
	other := func(than int) int {
		for limit := time.After(time.Minute); ; {
			select {
			case l := <-states:
				if l.ActivePort != 0 && l.ActivePort != than && l.Running {
					return l.ActivePort
				}
			case <-limit:
				t.Fatalf("no active port other than %d was reported", than)
			}
		}
	}
	first := other(0)
	port, err := links.LinkByIndex(first)
	if err != nil {
		t.Fatal(err)
	}
	if err := links.LinkSetDown(port); err != nil {
		t.Fatal(err)
	}
	if second := other(first); second != host.Link("eth0").Attrs().Index && second != host.Link("eth1").Attrs().Index {
		t.Errorf("the active port is interface %d, which is not in the bond", second)
	}
}

func has(l netdev.Link, prefix string) bool {
	for _, p := range l.Addresses {
		if p == netip.MustParsePrefix(prefix) {
			return true
		}
	}
	return false
}

// The sysctls, the guard and connection sync must all resolve an altname to the same interface.
func TestAnInterfaceIsFoundByAnAlternativeName(t *testing.T) {
	const alternative, member = "enp1s0", "192.0.2.21"
	l := newLab(t)
	if err := l.director.Links().LinkAddAltName(l.director.Link("eth0"), alternative); err != nil {
		t.Fatal(err)
	}
	l.program(netstate.Node{Interface: alternative, Guard: true}, web4)
	if got := l.director.Sysctl("ipv4/conf/eth0/arp_ignore"); got != "1" {
		t.Errorf("arp_ignore is %s, want 1", got)
	}
	wantCounts(t, count(t, l.client, "tcp", vip4+":80", 3), map[string]int{"s1": 1, "s2": 2})

	received := l.director.ReceiveUDP(director4 + ":9")
	l.client.SendUDP(l.director.MAC("eth0"), director4+":1000", director4+":9", "spoofed")
	l.client.SendUDP(l.director.MAC("eth0"), client4+":1000", director4+":9", "honest")
	if got := received("honest"); len(got) != 1 {
		t.Errorf("the director received %q", got)
	}

	sync := syncConfig(member)
	sync.Interface = alternative
	startSync(t, l.kernel, sync)
	received = l.director.ReceiveUDP("224.0.0.81:8850")
	group := net.HardwareAddr{0x01, 0x00, 0x5e, 0, 0, 81}
	l.client.SendUDP(group, client4+":4000", "224.0.0.81:8850", "no member")
	l.client.SendUDP(group, member+":4000", "224.0.0.81:8850", "a member")
	if got := received("a member"); len(got) != 1 {
		t.Errorf("the daemon received %q", got)
	}
}
