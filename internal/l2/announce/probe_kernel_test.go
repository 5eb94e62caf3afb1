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

// prober asks from a director's interface, as it is now.
func (d *director) prober() *neighbor.Prober {
	d.t.Helper()
	p := neighbor.New("eth0", Boottime)
	link := d.linkState()
	p.SetLink(neighbor.Link{Index: link.Index, MAC: link.MAC, Up: link.Up})
	p.SetOwn([]netip.Prefix{netip.MustParsePrefix("192.0.2.2/24"), netip.MustParsePrefix("2001:db8::2/64")})
	return p
}

// probe asks until a probe came to something: a slow machine may stall it.
func (d *director) probe(targets ...netip.Addr) neighbor.Probed {
	d.t.Helper()
	prober := d.prober()
	var found neighbor.Probed
	eventually(d.t, "a probe that is not void", func() bool {
		var err error
		in(d.t, d.ns, func() error { found, err = prober.Probe(d.t.Context(), targets); return nil })
		if err != nil && !errors.Is(err, neighbor.ErrStalled) {
			d.t.Fatal(err)
		}
		return err == nil
	})
	return found
}

// warm gives a station a VIP as a standby director has it.
func (st *station) warm(vip netip.Addr) {
	st.t.Helper()
	// Any interface but the segment's does, and there is always this one.
	lo := linkOf(st.t, st.nl, "lo")
	must(st.t, st.nl.LinkSetUp(lo))
	in(st.t, st.ns, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/conf/eth0/arp_ignore", []byte("1"), 0)
	})
	addr, err := netlink.ParseAddr(netip.PrefixFrom(vip, vip.BitLen()).String())
	must(st.t, err)
	must(st.t, st.nl.AddrAdd(lo, addr))
}

func TestProbeHearsTheLivingAndOnlyThem(t *testing.T) {
	families(t, func(t *testing.T, vip netip.Addr) {
		node, nobody, holder := netip.MustParseAddr("192.0.2.3"), netip.MustParseAddr("192.0.2.9"), peer
		if vip.Is6() {
			node, nobody = netip.MustParseAddr("2001:db8::3"), netip.MustParseAddr("2001:db8::9")
		}
		s := newSegment(t)
		d := newDirector(s.station("director", ours, strings.Fields(directorAddrs)...), nil)
		second := newDirector(s.station("peer", peer, "192.0.2.3/24", "2001:db8::3/64"), nil)
		second.warm(vip)
		d.warm(vip)

		found := d.probe(vip, node, nobody)
		if !found.Answered(node, holder) || len(found.Answers) != 1 {
			t.Errorf("found %v, want the node alone: its VIP is on a standby", found.Answers)
		}
		second.SetActive([]netip.Addr{vip})
		eventually(t, "the active director to answer", func() bool { return d.probe(vip).Answered(vip, holder) })
		// Who is active itself hears others, and not itself.
		d.SetActive([]netip.Addr{vip})
		if found = d.probe(vip, node); !found.Answered(vip, holder) || len(found.Answers[vip]) != 1 {
			t.Errorf("found %v, want the other active director", found.Answers)
		}
		second.SetActive(nil)
		if found = d.probe(vip, node); len(found.Answers[vip]) != 0 || !found.Answered(node, holder) {
			t.Errorf("found %v, want nobody at the VIP, and the node still there", found.Answers)
		}
		if mac, _ := second.neighbour(vip); !mac.IsZero() {
			t.Errorf("the peer learned from a probe that the VIP is at %s", mac)
		}

		// The machine dies: its port is there, and nobody behind it.
		must(t, second.nl.LinkSetDown(second.station.link))
		if found = d.probe(vip, node); len(found.Answers) != 0 {
			t.Errorf("found %v on a dead machine", found.Answers)
		}
		// The link of the one who asks is down, whether it was told or not.
		prober := d.prober()
		must(t, d.nl.LinkSetDown(d.station.link))
		var err error
		in(t, d.ns, func() error { _, err = prober.Probe(t.Context(), []netip.Addr{vip}); return nil })
		if err == nil {
			t.Error("an interface that is down was taken for silence")
		}
		in(t, d.ns, func() error { _, err = d.prober().Probe(t.Context(), []netip.Addr{vip}); return nil })
		if !errors.Is(err, neighbor.ErrNotReady) {
			t.Errorf("probed with %v, want ErrNotReady", err)
		}
	})
}
