package routetable

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func optionsOf(n *faults.Node) netns.Options { return netns.Options{StateDir: n.StateDir} }

// after runs the first operation without faults, and returns the second.
func after(n *faults.Node, first, second func() error) func() error {
	n.Must(first())
	return second
}

func addDefaultRoute(n *faults.Node, gateway string, table int) {
	n.Must(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(gateway), Table: table}))
}

func newDelivery(n *faults.Node, hasRacks bool) *Delivery {
	n.AddLink("eth0", "192.0.2.11/24", "2001:db8::11/64")
	ns, err := netns.Open(optionsOf(n))
	n.Must(err)
	n.T.Cleanup(func() { n.Must(ns.Close()) })
	d := NewDelivery(ns, netdev.New(ns, nil))
	d.SetUplinks("eth0", nil, hasRacks)
	return d
}

func byDeliveryAddress(nodes ...string) map[netip.Addr]netip.Addr {
	all := map[netip.Addr]netip.Addr{}
	for _, node := range nodes {
		all[netstate.DeliveryAddress(netip.MustParseAddr(node))] = netip.MustParseAddr(node)
	}
	return all
}

func TestFailedRequestsOfDelivery(t *testing.T) {
	set := func(d *Delivery, nodes ...string) func() error {
		return func() error { return d.SetNodes(t.Context(), byDeliveryAddress(nodes...)) }
	}
	for name, scenario := range map[string]faults.Scenario{
		"add nodes": func(n *faults.Node) func() error {
			return set(newDelivery(n, false), "192.0.2.11", "192.0.2.12", "2001:db8::12")
		},
		"replace a node": func(n *faults.Node) func() error {
			d := newDelivery(n, false)
			return after(n, set(d, "192.0.2.12"), set(d, "192.0.2.13"))
		},
		"add a node to those of an earlier process, with racks": func(n *faults.Node) func() error {
			earlier := newDelivery(n, true)
			d := NewDelivery(earlier.ns, earlier.links)
			d.SetUplinks("eth0", nil, true)
			return after(n, set(earlier, "192.0.2.12"), func() error { return d.AddNodes(t.Context(), byDeliveryAddress("192.0.2.13")) })
		},
		"remove": func(n *faults.Node) func() error {
			d := newDelivery(n, true)
			return after(n, set(d, "192.0.2.12"), d.Remove)
		},
	} {
		t.Run(name, func(t *testing.T) { faults.Sweep(t, scenario) })
	}
}

func TestFailedRequestsOfReplies(t *testing.T) {
	// The VIP network is on eth1, which has a strict filter and its own gateway.
	operations := func(n *faults.Node) (prepare, restore func() error) {
		n.AddLink("eth0", "198.51.100.11/24")
		n.AddLink("eth1", "192.0.2.11/24")
		n.SetSysctl("ipv4/conf/eth1/rp_filter", "1")
		rule := netlink.NewRule()
		rule.Src, rule.Table = netdev.HostNet(netip.MustParseAddr("192.0.2.11")), 100
		n.Must(netlink.RuleAdd(rule))
		addDefaultRoute(n, "198.51.100.1", 0)
		addDefaultRoute(n, "192.0.2.1", rule.Table)
		r, err := NewReplies(optionsOf(n))
		n.Must(err)
		n.T.Cleanup(func() { n.Must(r.Close()) })
		networks := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
		return func() error { _, err := r.Prepare(t.Context(), networks); return err }, func() error { return r.Restore(t.Context()) }
	}
	faults.SweepAndUndo(t, operations)
}

func TestFailedRequestsOfLocalClients(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (prepare, prune func() error) {
		n.AddLink("eth0", "192.0.2.11/24")
		open := func(vips ...netip.Addr) *LocalClients {
			c, err := NewLocalClients(optionsOf(n), vips)
			n.Must(err)
			n.T.Cleanup(func() { n.Must(c.Close()) })
			return c
		}
		with, without := open(netip.MustParseAddr("192.0.2.100")), open()
		return func() error { return with.Prepare(t.Context()) }, func() error { return without.Prune(t.Context()) }
	})
}

// Without the record, a device that was brought up earlier would count as another program's, and accept any packet.
func TestTunnelFilterNeedsTheRecord(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, undo.Tunnel), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	e, err := NewTunnelEnd(netns.Options{StateDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close() //nolint:errcheck // nothing was written
	if names, err := e.exclusive([]netlink.Link{&netlink.Iptun{LinkAttrs: netlink.LinkAttrs{Name: "tunl0", Flags: net.FlagUp}}}); err == nil {
		t.Errorf("exclusive() = %q, want an error", names)
	}
}
