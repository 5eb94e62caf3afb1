//go:build kernel

package capture

import (
	"context"
	"encoding/binary"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newNode returns a namespace, and a function that sends a frame from its interface "out" to its interface "in".
func newNode(t *testing.T) (*netlab.NS, func(frame []byte)) {
	node := netlab.New(t)
	must(t, node.Links().LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "in", HardwareAddr: testMAC[:]}, PeerName: "out"}))
	node.Up("in")
	node.Up("out")
	index := node.Link("out").Attrs().Index
	var fd int
	must(t, node.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		return err
	}))
	t.Cleanup(func() { _ = unix.Close(fd) })
	return node, func(frame []byte) {
		to := &unix.SockaddrLinklayer{Ifindex: index, Protocol: binary.NativeEndian.Uint16(frame[12:])}
		if err := unix.Sendto(fd, frame, 0, to); err != nil {
			t.Error(err)
		}
	}
}

func TestKernelFiltersOtherTraffic(t *testing.T) {
	node, send := newNode(t)
	for _, h := range families {
		// The longest program has the longest jumps.
		servers := []netip.Addr{h.server.Addr(), h.stranger.Addr().Next()}
		for len(servers) < maxFilteredServers {
			servers = append(servers, servers[len(servers)-1].Next())
		}
		for _, q := range h.queries() {
			var tap *packetsocket.Tap
			must(t, node.Do(func() (err error) {
				tap, err = packetsocket.OpenTap(flowFilter(q, servers))
				return err
			}))
			for _, s := range h.samples() {
				send(s.frame)
				passed := false
				for more := true; more; {
					captured, ok, err := tap.Next(make([]byte, snapLen))
					must(t, err)
					passed, more = passed || captured.Outgoing, ok
				}
				if passed != (s.want != "") {
					t.Errorf("%v, %s: the filter passes it: %t", q, s.name, passed)
				}
			}
			must(t, tap.Close())
		}
	}
}

func run(t *testing.T, node *netlab.NS, h hosts, during func()) (trace telemetry.Trace) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	must(t, node.Do(func() (err error) {
		trace, err = Run(ctx, h.queries()[0], []netip.Addr{h.server.Addr()}, func() {
			during()
			stop()
		})
		// The header, and the socket of newNode.
		if sockets, _ := os.ReadFile("/proc/thread-self/net/packet"); strings.Count(string(sockets), "\n") != 2 {
			t.Errorf("packet sockets after the trace:\n%s", sockets)
		}
		return err
	}))
	return trace
}

func TestRunDuringAFlood(t *testing.T) {
	for _, h := range families {
		node, send := newNode(t)
		node.Neighbor("out", h.server.Addr().String(), testMAC[:])
		flood := func(from netip.AddrPort) {
			for range 2 * maxArrivals {
				send(framed(syn(from, h.vip)))
			}
		}
		request := syn(h.client, h.vip)
		got := run(t, node, h, func() {
			flood(h.stranger)
			send(framed(request))
		})
		want := telemetry.Packets{Kind: telemetry.SYN, Interface: "out", Outgoing: true, Server: h.server.Addr(), Count: 1, MaxBytes: len(request)}
		if got.Truncated || len(got.Flows) != 1 || got.Flows[0].Packets[0] != want {
			t.Errorf("beside another client's flood, got %+v, want %+v", got, want)
		}
		if len(got.Others) != 1 || got.Others[0] != h.stranger {
			t.Errorf("the other clients are %v", got.Others)
		}
		if got := run(t, node, h, func() { flood(h.client) }); !got.Truncated {
			t.Errorf("a trace with unread packets is not truncated: %+v", got)
		}
	}
}
