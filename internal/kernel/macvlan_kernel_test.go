//go:build kernel

package kernel

import (
	"net"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// macvlanSite is a director that reaches a macvlan pod through a macvlan interface of its own, which is named shim.
type macvlanSite struct {
	director, pod, neighbor *netlab.NS
	client                  *Client
}

const (
	macvlanNode = "192.0.2.2"
	macvlanVIP  = "192.0.2.100"
)

func newMacvlanSite(t *testing.T) macvlanSite {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lan := netlab.NewNetwork(t)
	s := macvlanSite{director: lan.Host(macvlanNode + "/24"), pod: netlab.New(t), neighbor: lan.Host("192.0.2.30/24")}
	links := s.director.Links()
	add := func(ns *netlab.NS, name, address string) {
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.ParentIndex, attrs.Namespace = name, s.director.Link("eth0").Attrs().Index, netlink.NsFd(ns.FD())
		must(links.LinkAdd(&netlink.Macvlan{LinkAttrs: attrs, Mode: netlink.MACVLAN_MODE_BRIDGE}))
		ns.Up(name)
		ns.Address(name, address)
	}
	add(s.director, "shim", "192.0.2.3/24")
	add(s.pod, "net1", "192.0.2.50/24")
	must(links.RouteAdd(&netlink.Route{LinkIndex: s.director.Link("shim").Attrs().Index, Dst: netlink.NewIPNet(net.ParseIP("192.0.2.50"))}))
	must(links.AddrAdd(s.director.Link("lo"), &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(macvlanVIP)), Scope: unix.RT_SCOPE_NOWHERE}))
	s.director.SetSysctl("ipv4/conf/eth0/arp_ignore", "1")

	var err error
	s.client, err = New(netns.Options{NetNS: s.director.Path(), StateDir: t.TempDir(), Timeout: time.Minute})
	must(err)
	t.Cleanup(func() { _ = s.client.Close() })
	s.client.uplinks.Store(&[]string{"eth0"})
	return s
}

// silence runs the part of Prepare that needs no IPVS.
func (s macvlanSite) silence(t *testing.T, node netstate.Node) {
	t.Helper()
	s.client.prepared = &node
	if err := s.client.SilenceOtherLinks(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestMacvlanPodsReachTheAddressOfAStandby(t *testing.T) {
	s := newMacvlanSite(t)
	s.silence(t, netstate.Node{})
	if err := s.pod.Ping(macvlanNode); err != nil {
		t.Errorf("the pod does not reach its node: %v", err)
	}
	if err := s.neighbor.Silent(macvlanVIP); err != nil {
		t.Error(err)
	}
}

func TestAMacvlanInterfaceFollowsStrictARP(t *testing.T) {
	s := newMacvlanSite(t)
	for _, step := range []struct{ all, want string }{{"0", "3"}, {"1", "1"}, {"0", "3"}} {
		s.director.SetSysctl("ipv4/conf/all/arp_ignore", step.all)
		s.silence(t, netstate.Node{})
		if got := s.director.Sysctl("ipv4/conf/shim/arp_ignore"); got != step.want {
			t.Errorf("with all/arp_ignore=%s, the interface has %s, want %s", step.all, got, step.want)
		}
	}
	if err := s.client.ns.Run(t.Context(), s.client.sysctls.Restore); err != nil {
		t.Fatal(err)
	}
	if got := s.director.Sysctl("ipv4/conf/shim/arp_ignore"); got != "0" {
		t.Errorf("arp_ignore was restored to %s, want 0", got)
	}
}

func TestMacvlanPodsReachTheVIPsOfALoneDirector(t *testing.T) {
	s := newMacvlanSite(t)
	s.silence(t, netstate.Node{})
	s.silence(t, netstate.Node{Lone: true})
	if err := s.pod.Ping(macvlanVIP); err != nil {
		t.Errorf("the pod does not reach the VIP: %v", err)
	}

	t.Log("a peer appears")
	s.silence(t, netstate.Node{})
	if err := s.neighbor.Silent(macvlanVIP); err != nil {
		t.Error(err)
	}
}
