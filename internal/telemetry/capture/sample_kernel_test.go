//go:build kernel

package capture

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var otherDirector = ethernet.MAC{2, 0, 0, 0, 0, 2}

func (h hosts) selection() telemetry.Selection {
	return telemetry.Selection{VIP: h.vip.Addr(), Ports: []telemetry.PortRange{{Protocol: "UDP", First: 90, Last: 99}, {Protocol: "TCP", First: 80, Last: 82}}}
}

func TestSampleSeesEachPacketOnce(t *testing.T) {
	node, send := newNode(t)
	count := func(s sampling, frame []byte) uint32 {
		var tap *packetsocket.Tap
		links, err := node.Links().LinkList()
		must(t, err)
		s.repeating, s.directors = repeating(links), []ethernet.MAC{{2, 0, 0, 0, 1, 1}, otherDirector}
		must(t, node.Do(func() (err error) {
			tap, err = packetsocket.OpenTap(s.filter(1))
			return err
		}))
		defer func() { _ = tap.Close() }()
		send(frame)
		passed, err := tap.Passed()
		must(t, err)
		return passed
	}
	for _, h := range families {
		to := func(port uint16) []byte { return framed(syn(h.client, netip.AddrPortFrom(h.vip.Addr(), port))) }
		similar := h.vip.Addr().AsSlice()
		similar[0]++
		similarVIP, _ := netip.AddrFromSlice(similar)
		for name, tc := range map[string]struct {
			frame []byte
			want  [2]uint32
		}{
			"SYN":                   {to(80), [2]uint32{1, 1}},
			"end of the range":      {to(82), [2]uint32{1, 1}},
			"data":                  {framed(segment(h.client, h.vip, flagACK, 0, 0, 9)), [2]uint32{1, 0}},
			"UDP":                   {framed(ip(h.client, h.vip, 17, []byte{9, 9, 0, 95, 0, 8, 0, 0})), [2]uint32{1, 0}},
			"below the range":       {frame: to(79)},
			"another protocol":      {frame: to(95)},
			"another VIP":           {frame: framed(syn(h.client, netip.AddrPortFrom(similarVIP, 80)))},
			"from another director": {frame: slices.Concat(testMAC[:], otherDirector[:], to(80)[12:])},
			"for another host":      {frame: slices.Concat(otherDirector[:], to(80)[6:])},
			"before a VLAN device":  {frame: slices.Concat(to(80)[:12], []byte{0x81, 0, 0, 7}, to(80)[12:])},
		} {
			got := [2]uint32{count(sampling{Selection: h.selection()}, tc.frame), count(sampling{Selection: h.selection(), onlyAttempts: true}, tc.frame)}
			if got != tc.want {
				t.Errorf("%s, %s: got %v packets and attempts, want %v", h.vip, name, got, tc.want)
			}
		}
	}
	// This is the longest filter. It uses IPv6, because br_netfilter would check the IPv4 checksum.
	s, frame := sampling{Selection: families[1].selection()}, framed(syn(families[1].client, families[1].vip))
	s.Ports = append(slices.Repeat(s.Ports[:1], 255), s.Ports[1])
	must(t, node.Links().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br", HardwareAddr: testMAC[:]}}))
	must(t, node.Links().LinkSetMaster(node.Link("in"), node.Link("br")))
	node.Up("br")
	if got := count(s, frame); got != 1 {
		t.Errorf("a packet through a bridge counts %d times", got)
	}
	must(t, node.Links().LinkDel(node.Link("br")))
	node.Down("in")
	must(t, node.Links().LinkSetName(node.Link("in"), netstate.OwnPodsEnd))
	node.Up(netstate.OwnPodsEnd)
	if got := count(s, frame); got != 0 {
		t.Errorf("a packet from IPVS to the node's own pods counts %d times", got)
	}
}

func TestSampleFindsAClientInAFlood(t *testing.T) {
	node, send := newNode(t)
	h := families[0]
	var got telemetry.Clients
	done := make(chan error, 1)
	go func() {
		done <- node.Do(func() (err error) {
			got, err = Clients(t.Context(), h.selection(), nil)
			return err
		})
	}()
	// One in five packets is from the client, and each other one from a new address.
	sent, began := 0, time.Now()
	for stranger := netip.MustParseAddr("10.0.0.0"); len(done) == 0; time.Sleep(time.Millisecond) {
		for ; float64(sent) < 20_000*time.Since(began).Seconds() && len(done) == 0; sent++ {
			from := h.client
			if stranger = stranger.Next(); sent%5 != 0 {
				from = netip.AddrPortFrom(stranger, 9)
			}
			send(framed(syn(from, h.vip)))
		}
	}
	must(t, <-done)
	rate, first := float64(sent)/time.Since(began).Seconds(), got.Clients[0]
	t.Logf("sent %.0f packets per second; total %+v; first %+v", rate, got.Total, first)
	for name, ratio := range map[string]float64{
		"total": got.Total.Packets / rate, "packets": 5 * first.Packets / rate, "attempts": 5 * first.Attempts / rate, "bytes": 5 * first.Bytes / 40 / rate,
	} {
		if first.Address != h.client.Addr().String() || ratio < 0.7 || ratio > 1.3 {
			t.Errorf("%s: the estimate for %s is %.2f times the truth", name, first.Address, ratio)
		}
	}
	if sockets := node.Table("packet"); strings.Count(strings.TrimSpace(sockets), "\n") != 1 {
		t.Errorf("want only the sender's socket:\n%s", sockets)
	}
}
