package netdev

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var (
	ownAddr    = netip.MustParseAddr("192.0.2.11")
	vip4, vip6 = netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::100")
)

// newLinks returns a node with the announcement interface eth0. A veth device stands in for
// netstate.DummyLink, because some hosts lack the module dummy.
func newLinks(n *faults.Node) *Links {
	n.AddLink("eth0", ownAddr.String()+"/24")
	n.Must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: netstate.DummyLink}, PeerName: "peer"}))
	ns, err := netns.Open(netns.Options{StateDir: n.StateDir})
	n.Must(err)
	n.T.Cleanup(func() { n.Must(ns.Close()) })
	l := New(ns, nil)
	n.Observe = func() any {
		entries, err := l.listProxies()
		n.Must(err)
		var proxies []netip.Addr
		for _, entry := range entries {
			proxies = append(proxies, FromIP(entry.IP))
		}
		slices.SortFunc(proxies, netip.Addr.Compare)
		return proxies
	}
	return l
}

// The IPv4 VIP is part of a batch, and the NDP proxy entry is applied by itself.
func TestFailedRequestsOfVIPs(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (add, remove func() error) {
		l := newLinks(n)
		n.Must(l.ConvertVIPs(t.Context(), map[string]bool{"eth0": true}))
		apply := func(verb netstate.Verb) func() error {
			return func() error {
				return errors.Join(l.ApplyAddresses(t.Context(), []netstate.AddressChange{
					{Verb: verb, Entry: netstate.AddressKey{Link: netstate.DummyLink, Addr: vip4}, Value: netstate.Address{Source: ownAddr}},
					{Verb: verb, Entry: netstate.AddressKey{Link: "eth0", Addr: vip6}},
				})...)
			}
		}
		return apply(netstate.Add), apply(netstate.Del)
	})
}

// The VIP has lost its local route. If ensureLocalRoute fails to delete an old route instead, that route
// stays behind the new one. No packet uses it, but Sweep would report it.
func TestFailedRequestsOfOneVIP(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (add, remove func() error) {
		l := newLinks(n)
		n.Must(l.AddHidden(n.Link(netstate.DummyLink), vip4))
		n.Must(l.deleteLocalRoutes(n.Link(netstate.DummyLink), vip4))
		apply := func(verb netstate.Verb) func() error {
			return func() error {
				return l.ApplyAddress(t.Context(), netstate.AddressChange{
					Verb: verb, Entry: netstate.AddressKey{Link: netstate.DummyLink, Addr: vip4}, Value: netstate.Address{Source: ownAddr},
				})
			}
		}
		return apply(netstate.Add), apply(netstate.Del)
	})
}

func TestFailedRequestsOfConversion(t *testing.T) {
	faults.Sweep(t, func(n *faults.Node) func() error {
		l := newLinks(n)
		// The VIP is an address of eth0, as while NDP proxying does not work there.
		for _, link := range []string{netstate.DummyLink, "eth0"} {
			n.Must(netlink.AddrAdd(n.Link(link), vipAddress(netstate.AddressKey{Link: link, Addr: vip6})))
		}
		return func() error { return l.ConvertVIPs(t.Context(), map[string]bool{"eth0": true}) }
	})
}

func TestFailedRequestsOfMemberships(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (join, leave func() error) {
		m := Memberships{Links: newLinks(n)}
		return func() error { return m.Join("eth0", []netip.Addr{vip6, vip6.Next()}) }, func() error { return m.Leave("eth0") }
	})
}

func TestLeaveKeepsSharedGroups(t *testing.T) {
	faults.Sweep(t, func(n *faults.Node) func() error {
		m := Memberships{Links: newLinks(n)}
		n.Must(m.Join("eth0", []netip.Addr{vip6, vip6.Next()}))
		return func() error {
			if err := m.Leave("eth0", vip4, netip.MustParseAddr("2001:db8:1::100")); err != nil {
				return err
			}
			entries, err := m.Links.listProxies()
			if err == nil && (len(entries) != 1 || FromIP(entries[0].IP) != membershipOf(vip6)) {
				n.T.Errorf("the proxy entries are %v, want only that of the group of %s", entries, vip6)
			}
			return err
		}
	})
}
