//go:build kernel

package announce

import (
	"errors"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

// prober returns a Prober for the current state of the director's interface.
func (d *director) prober() *neighbor.Prober {
	d.t.Helper()
	p := neighbor.New("eth0", Boottime)
	link := d.linkState()
	p.SetLink(neighbor.Link{Index: link.Index, MAC: link.MAC, Up: link.Up})
	p.SetOwn([]netip.Prefix{netip.MustParsePrefix("192.0.2.2/24"), netip.MustParsePrefix("2001:db8::2/64")})
	return p
}

// probe retries while the probe stalls, which can happen on a slow host.
func (d *director) probe(targets ...netip.Addr) neighbor.Result {
	d.t.Helper()
	prober := d.prober()
	var found neighbor.Result
	eventually(d.t, "a probe without a stall", func() bool {
		var err error
		inNamespace(d.t, d.ns, func() error { found, err = prober.Probe(d.t.Context(), targets); return nil })
		if err != nil && !errors.Is(err, neighbor.ErrStalled) {
			d.t.Fatal(err)
		}
		return err == nil
	})
	return found
}

// addStandbyVIP configures a VIP as on a standby director: local, but not answered by the kernel.
func (st *host) addStandbyVIP(vip netip.Addr) {
	st.t.Helper()
	// Any interface other than eth0 works.
	lo := linkOf(st.t, st.nl, "lo")
	must(st.t, st.nl.LinkSetUp(lo))
	inNamespace(st.t, st.ns, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/conf/eth0/arp_ignore", []byte("1"), 0)
	})
	addr, err := netlink.ParseAddr(netip.PrefixFrom(vip, vip.BitLen()).String())
	must(st.t, err)
	must(st.t, st.nl.AddrAdd(lo, addr))
}

func TestProbeFindsOnlyLiveHosts(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		node, unused, holder := netip.MustParseAddr("192.0.2.3"), netip.MustParseAddr("192.0.2.9"), peer
		if vip.Is6() {
			node, unused = netip.MustParseAddr("2001:db8::3"), netip.MustParseAddr("2001:db8::9")
		}
		s := newLAN(t)
		d := newDirector(s.addHost("director", ownMAC, strings.Fields(directorAddrs)...), nil)
		second := newDirector(s.addHost("peer", peer, "192.0.2.3/24", "2001:db8::3/64"), nil)
		second.addStandbyVIP(vip)
		d.addStandbyVIP(vip)

		found := d.probe(vip, node, unused)
		if !found.Answered(node, holder) || len(found.Answers) != 1 {
			t.Errorf("found %v, want only the node address: the peer is a standby", found.Answers)
		}
		second.SetActive([]netip.Addr{vip})
		eventually(t, "the active director to answer", func() bool { return d.probe(vip).Answered(vip, holder) })
		// An active director finds other active directors, but not itself.
		d.SetActive([]netip.Addr{vip})
		found = d.probe(vip, node)
		if !found.Answered(vip, holder) || len(found.Answers[vip]) != 1 {
			t.Errorf("found %v, want the other active director", found.Answers)
		}
		second.SetActive(nil)
		found = d.probe(vip, node)
		if len(found.Answers[vip]) != 0 || !found.Answered(node, holder) {
			t.Errorf("found %v, want a reply for the node address and none for the VIP", found.Answers)
		}
		if mac, _ := second.neighborEntry(vip); !mac.IsZero() {
			t.Errorf("the peer learned from a probe that the VIP is at %s", mac)
		}

		// Simulate a failed node.
		must(t, second.nl.LinkSetDown(second.host.link))
		found = d.probe(vip, node)
		if len(found.Answers) != 0 {
			t.Errorf("found %v on a failed node", found.Answers)
		}
		// A probe on a link that is down must fail, with or without SetLink.
		prober := d.prober()
		must(t, d.nl.LinkSetDown(d.host.link))
		var err error
		inNamespace(t, d.ns, func() error { _, err = prober.Probe(t.Context(), []netip.Addr{vip}); return nil })
		if err == nil {
			t.Error("a probe on an interface that is down succeeded")
		}
		inNamespace(t, d.ns, func() error { _, err = d.prober().Probe(t.Context(), []netip.Addr{vip}); return nil })
		if !errors.Is(err, neighbor.ErrNotReady) {
			t.Errorf("probed with %v, want ErrNotReady", err)
		}
	})
}
