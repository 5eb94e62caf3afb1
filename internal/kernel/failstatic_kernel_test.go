//go:build kernel

package kernel_test

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// requester sends requests for a VIP from a host.
type requester struct {
	t         *testing.T
	port      ethernet.Port
	mac       ethernet.MAC
	from, vip netip.Addr
}

func newRequester(t *testing.T, host *netlab.NS, from, vip netip.Addr) *requester {
	r := &requester{t: t, mac: ethernet.MAC(host.MAC("eth0")), from: from, vip: vip}
	index := host.Link("eth0").Attrs().Index
	r.must(host.Do(func() (err error) {
		r.port, err = packetsocket.Network{}.Listen(index, ethernet.FamilyOf(vip))
		return err
	}))
	t.Cleanup(func() { _ = r.port.Close() })
	return r
}

func (r *requester) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// want sends a frame and compares the replies for the VIP.
func (r *requester) want(what string, frame []byte, replies ...[]byte) {
	r.t.Helper()
	r.must(r.port.Send(frame))
	time.Sleep(200 * time.Millisecond)
	var got [][]byte
	r.must(ethernet.Drain(r.port, func(frame []byte) {
		if bytes.Contains(frame, r.vip.AsSlice()) {
			got = append(got, slices.Clone(frame))
		}
	}))
	if diff := cmp.Diff(replies, got); diff != "" {
		r.t.Errorf("replies to %s for %s (-want +got):\n%s", what, r.vip, diff)
	}
}

func (r *requester) reply(mac ethernet.MAC, flags ethernet.NDPFlags) []byte {
	if r.vip.Is6() {
		return ethernet.Advertisement(mac, r.vip, r.mac, r.from, ethernet.Solicited|ethernet.Override|flags)
	}
	return ethernet.ARP{Destination: r.mac, Source: mac, Op: ethernet.ARPReply, SenderMAC: mac, SenderIP: r.vip, TargetMAC: r.mac, TargetIP: r.from}.Encode()
}

func TestFailStaticAnswersRepeatedRequests(t *testing.T) {
	for from, vip := range map[string]string{"192.0.2.10": "192.0.2.200", "2001:db8::10": "2001:db8::12:3456"} {
		network := netlab.NewNetwork(t)
		director := network.Host()
		r := newRequester(t, network.Host(), netip.MustParseAddr(from), netip.MustParseAddr(vip))
		tables, vips := open(t, director).FailStatic(), []netip.Addr{r.vip}
		s := failstatic.Settings{Interface: "eth0", Index: director.Link("eth0").Attrs().Index, MAC: ethernet.MAC(director.MAC("eth0"))}
		request := ethernet.Directed(r.mac, r.from, r.vip, ethernet.MAC{})

		r.must(tables.Install(s))
		r.must(tables.Arm("eth0", vips, time.Hour))
		r.want("a first request", request)
		r.want("a repeated request", request, r.reply(s.MAC, 0))
		r.want("a unicast request", ethernet.Directed(r.mac, r.from, r.vip, s.MAC), r.reply(s.MAC, 0))
		r.want("a director's probe", ethernet.Request(r.mac, r.from, r.vip))
		const group = "ff0200000000000000000001ff123456"
		if joined := strings.Contains(director.Table("igmp6"), group); joined != r.vip.Is6() {
			t.Errorf("for %s, the membership in %s is %t", vip, group, joined)
		}

		s.Routers = vips
		r.must(tables.Install(s))
		r.want("a request for a gateway", request, r.reply(s.MAC, ethernet.Router))

		r.want("an announcement", ethernet.Gratuitous(r.mac, r.vip)[0])
		r.want("a request after an announcement", request)
		r.must(tables.Arm("eth0", vips, time.Hour))
		r.want("a request after arming again", request, r.reply(s.MAC, ethernet.Router))
		r.must(tables.Arm("eth0", vips, 100*time.Millisecond))
		time.Sleep(200 * time.Millisecond)
		r.want("a request after the lifetime", request)

		r.must(tables.Arm("eth0", vips, time.Hour))
		r.must(tables.Remove("eth0"))
		r.want("a request without rules", request)
		if strings.Contains(director.Table("igmp6"), group) {
			t.Errorf("the interface is still in the group %s", group)
		}
	}
}
