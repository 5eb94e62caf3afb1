//go:build kernel

package kernel_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestConnectionsWhenAServiceBecomesMarked(t *testing.T) {
	for name, order := range map[string][2]string{"marked": {"", "marked "}, "unmarked": {"marked ", ""}} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t)
			w.program(order[0])
			conn := w.client.Connect("tcp", vip4+":7")
			conn.Echo("before")
			both := w.state(0, order[0])
			for _, op := range netstate.Diff(netstate.New(), w.state(0, order[1])) {
				both.Apply(op)
			}
			reconcile(t, w.kernels[0], both)
			// The connection survives while both services exist, because IPVS finds it by its
			// addresses.
			conn.Echo("between")
			for d, v := range both.Destinations {
				if d.Service.Marked == (order[0] != "") {
					v.Weight = 0
					both.Destinations[d] = v
				}
			}
			reconcile(t, w.kernels[0], both)
			conn.Echo("drained")
			w.program(order[1])
			if got, err := conn.Try("after"); err == nil {
				t.Errorf("the connection survived and echoed %q, so plans no longer need to keep the old service", got)
			}
			conn = w.client.Connect("tcp", vip4+":7")
			conn.Echo("new")
		})
	}
}

// Each director keeps its unmarked services with itself as the only server, as plans do while
// connections drain.
func TestDrainingUnmarkedServicesDoNotLoop(t *testing.T) {
	for name, address := range families {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t)
			for i, k := range w.kernels {
				state := w.state(i, "")
				for d, v := range state.Destinations {
					if d.Addr != netip.MustParseAddr(fmt.Sprintf("192.0.2.%d", i+2)) && d.Addr != netip.MustParseAddr(fmt.Sprintf("2001:db8::%d", i+2)) {
						v.Weight = 0
						state.Destinations[d] = v
					}
				}
				for _, op := range netstate.Diff(netstate.New(), w.state(i, "marked ")) {
					state.Apply(op)
				}
				reconcile(t, k, state)
				wantState(t, k, state)
			}
			w.wantNoLoop(address)
		})
	}
}

func TestMarkedServicesForwardFragments(t *testing.T) {
	for name, vip := range map[string]string{"IPv4": vip4, "IPv6": vip6} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t)
			service := netip.AddrPortFrom(netip.MustParseAddr(vip), 53).String()
			prefix := map[string]string{"IPv4": "192.0.2.", "IPv6": "2001:db8::"}[name]
			for i, k := range w.kernels {
				var text strings.Builder
				fmt.Fprintf(&text, "guard %[1]s\nguard UDP %[2]s\nguard marked UDP %[2]s\naddress %[1]s dev dummy-lvs\nservice marked UDP %[2]s rr\n", vip, service)
				for host := range 2 {
					server := netip.AddrPortFrom(netip.MustParseAddr(fmt.Sprintf("%s%d", prefix, host+2)), 53)
					fmt.Fprintf(&text, "destination marked UDP %s %s DR weight 1\n", service, server)
				}
				reconcile(t, k, kerneltest.Parse(t, text.String()))
				w.hosts[i].ServeUDP(service, fmt.Sprintf("d%d", i+1))
			}
			answers := map[string]int{}
			for range 4 {
				answer, err := w.client.RequestUDP(service, 4000)
				if err != nil {
					t.Fatalf("%v, so far %v", err, answers)
				}
				answers[answer]++
			}
			wantCounts(t, answers, map[string]int{"d1": 2, "d2": 2})
		})
	}
}

// The sync daemons copy each director's connections to the other.
func TestSynchronizedConnectionsDoNotLoop(t *testing.T) {
	w := newTwins(t)
	w.program("marked ")
	for _, host := range w.hosts {
		// Sync at the first packet, and again every 10 s.
		host.SetSysctl("ipv4/vs/sync_threshold", "0 0")
		host.SetSysctl("ipv4/vs/sync_refresh_period", "10")
		for state := range uint32(2) {
			startDaemon(t, host, state+1)
		}
	}
	conns := make([]*netlab.Conn, 0, 8)
	for range 8 {
		conn := w.client.Connect("tcp", vip4+":7")
		conn.Echo("before")
		conns = append(conns, conn)
	}
	// The daemon flushes its buffer every two seconds.
	deadline := time.Now().Add(timeout)
	for len(conns) > 0 && connections(t, w.kernels[1], w.state(1, "marked ")) < len(conns) && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
	}
	if got := connections(t, w.kernels[1], w.state(1, "marked ")); got < len(conns) {
		t.Fatalf("the other director knows %d of %d connections", got, len(conns))
	}
	for i, conn := range conns {
		if got := conn.Echo("shared"); got != "shared" {
			t.Errorf("connection %d echoed %q", i, got)
		}
	}
	back := w.sniff(1, w.hosts[0].MAC("eth0"))
	w.activate(1, vip4, vip6)
	for i, conn := range conns {
		if got := conn.Echo("moved"); got != "moved" {
			t.Errorf("connection %d echoed %q", i, got)
		}
	}
	if got := back(); got != 0 {
		t.Errorf("director 2 gets %d frames back", got)
	}
	w.wantNoLoop(families["IPv4"])
}

// connections counts a kernel's connections to the echo port.
func connections(t *testing.T, k *kernel.Client, of netstate.State) int {
	t.Helper()
	total := 0
	for _, key := range of.Keys() {
		seen, err := k.Observe(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		for d, n := range seen.Connections {
			if d.Port == 7 {
				total += int(n.Active + n.Inactive)
			}
		}
	}
	return total
}

// startDaemon starts a master (1) or backup (2) sync daemon with IPVS_CMD_NEW_DAEMON
// (linux/ip_vs.h).
func startDaemon(t *testing.T, ns *netlab.NS, state uint32) {
	t.Helper()
	const (
		cmdNewDaemon, attrDaemon         = 9, 3
		attrState, attrInterface, attrID = 1, 2, 3
	)
	err := ns.Do(func() error {
		family, err := netlink.GenlFamilyGet("IPVS")
		if err != nil {
			return err
		}
		req := nl.NewNetlinkRequest(int(family.ID), unix.NLM_F_ACK)
		req.AddData(&nl.Genlmsg{Command: cmdNewDaemon, Version: 1})
		daemon := nl.NewRtAttr(attrDaemon|unix.NLA_F_NESTED, nil)
		daemon.AddRtAttr(attrState, nl.Uint32Attr(state))
		daemon.AddRtAttr(attrInterface, nl.ZeroTerminated("eth0"))
		daemon.AddRtAttr(attrID, nl.Uint32Attr(7))
		req.AddData(daemon)
		_, err = req.Execute(unix.NETLINK_GENERIC, 0)
		return err
	})
	if err != nil {
		t.Fatalf("starting the sync daemon: %v", err)
	}
}
