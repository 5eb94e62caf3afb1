//go:build kernel

package kernel_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// loopTimeout is how long a test waits before it considers a packet lost in a loop.
const loopTimeout = 1500 * time.Millisecond

// crossed makes each director schedule TCP port 7 and UDP port 53 to the other, and relay to it.
func (w *twins) crossed() {
	w.t.Helper()
	for i, k := range w.kernels {
		var text strings.Builder
		for _, vip := range []string{vip4, vip6} {
			server := map[string]string{vip4: fmt.Sprintf("192.0.2.%d", 3-i), vip6: fmt.Sprintf("2001:db8::%d", 3-i)}[vip]
			fmt.Fprintf(&text, "guard %[1]s\naddress %[1]s dev dummy-lvs\n", vip)
			for protocol, port := range map[string]uint16{"TCP": 7, "UDP": 53} {
				service := netip.AddrPortFrom(netip.MustParseAddr(vip), port)
				fmt.Fprintf(&text, "guard %[1]s %[2]s\nguard marked %[1]s %[2]s\nservice marked %[1]s %[2]s rr\ndestination marked %[1]s %[2]s %[3]s DR weight 1\n",
					protocol, service, netip.AddrPortFrom(netip.MustParseAddr(server), port))
			}
		}
		reconcile(w.t, k, kerneltest.Parse(w.t, text.String()))
		for _, vip := range []string{vip4, vip6} {
			w.hosts[i].ServeUDP(net.JoinHostPort(vip, "53"), fmt.Sprintf("d%d", i+1))
		}
		w.relay(i, k, true)
	}
}

// expose deletes the rules that hide packets from IPVS on both directors. The returned function
// restores them.
func (w *twins) expose() func() {
	w.t.Helper()
	for _, host := range w.hosts {
		conn := dialNFT(w.t, host)
		table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
		rules, err := conn.GetRules(table, &nftables.Chain{Table: table, Name: "from-director"})
		if err != nil {
			w.t.Fatal(err)
		}
		taken := 0
		for _, r := range rules {
			if comment, _ := userdata.GetString(r.UserData, userdata.TypeComment); strings.HasPrefix(comment, "hidden ") {
				if err := conn.DelRule(r); err != nil {
					w.t.Fatal(err)
				}
				taken++
			}
		}
		if taken == 0 {
			w.t.Fatal("no rule hides packets from IPVS")
		}
		flush(w.t, conn)
	}
	return func() {
		w.t.Helper()
		for _, k := range w.kernels {
			prepare(w.t, k, guarded)
		}
	}
}

// dropTCP makes a host drop incoming TCP until the returned function is called.
func dropTCP(t *testing.T, host *netlab.NS) func() {
	t.Helper()
	conn := dialNFT(t, host)
	table := conn.AddTable(&nftables.Table{Name: "deaf", Family: nftables.TableFamilyINet})
	chain := conn.AddChain(&nftables.Chain{
		Table: table, Name: "input", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter,
	})
	conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{6}},
		&expr.Verdict{Kind: expr.VerdictDrop},
	}})
	flush(t, conn)
	return func() {
		t.Helper()
		conn.DelTable(table)
		flush(t, conn)
	}
}

// A client connects while its VIP moves. The first director has forwarded the SYN to the second,
// which did not answer. It then receives the retransmission from the second, as the real server.
func TestPacketsFromDirectorsBypassAStaleMarkedConnection(t *testing.T) {
	for name, vip := range map[string]string{"IPv4": vip4, "IPv6": vip6} {
		t.Run(name, func(t *testing.T) {
			const port = 40007
			w := newTwins(t)
			w.crossed()
			address := net.JoinHostPort(vip, "7")
			acceptTCP := dropTCP(t, w.hosts[1])
			if _, err := w.client.ConnectFrom(port, "tcp", address, loopTimeout); err == nil {
				t.Fatal("a director that drops TCP accepted a connection")
			}
			acceptTCP()
			w.activate(1, vip)
			hide := w.expose()
			round := w.sniffPort(0, w.hosts[1].MAC("eth0"), 7)
			_, err := w.client.ConnectFrom(port, "tcp", address, loopTimeout)
			if got := round(); err == nil || got < 10 {
				t.Errorf("without the hiding rules: error %v and %d frames, want a loop", err, got)
			}

			hide()
			back := w.sniffPort(1, w.hosts[0].MAC("eth0"), 7)
			conn, err := w.client.ConnectFrom(port, "tcp", address, loopTimeout*10)
			if err != nil {
				t.Fatal(err)
			}
			for range 3 {
				conn.Echo("moved")
			}
			conn.Echo(strings.Repeat("long", 16))
			if got := back(); got != 0 {
				t.Errorf("director 2 gets %d frames back", got)
			}
			// After the VIP moves back, the first director forwards by its old entry, without a
			// loop.
			w.activate(0, vip)
			for range 3 {
				conn.Echo("moved back")
			}
		})
	}
}

// This is the previous test with UDP, including fragments.
func TestPacketsFromDirectorsBypassAStaleMarkedFlow(t *testing.T) {
	for name, vip := range map[string]string{"IPv4": vip4, "IPv6": vip6} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t)
			w.crossed()
			conn, err := w.client.ConnectFrom(40053, "udp", net.JoinHostPort(vip, "53"), loopTimeout)
			if err != nil {
				t.Fatal(err)
			}
			request := func(size int, want string) {
				t.Helper()
				if got, err := conn.Try(strings.Repeat("x", size)); err != nil || got != want {
					t.Errorf("%d bytes are answered by %q, %v, want %q", size, got, err, want)
				}
			}
			request(10, "d2")
			w.activate(1, vip)
			hide := w.expose()
			round := w.sniffPort(0, w.hosts[1].MAC("eth0"), 53)
			_, err = conn.TryFor("round", loopTimeout)
			if got := round(); err == nil || got < 10 {
				t.Errorf("without the hiding rules: error %v and %d frames, want a loop", err, got)
			}
			hide()
			for _, size := range []int{10, 1400, 4000} {
				request(size, "d1")
			}
			w.activate(0, vip)
			for _, size := range []int{10, 4000} {
				request(size, "d2")
			}
		})
	}
}

// externalServer makes both directors forward port 9 to a third host, while the directors in
// listening also listen on that port. The directors relay to each other, with Relay.Moving set to
// moving.
func (w *twins) externalServer(vip string, moving bool, listening ...int) (service string) {
	w.t.Helper()
	server := w.network.Host("192.0.2.21/24", "2001:db8::21/64")
	prepareServer(w.t, server)
	server.ServeEcho("[::]:9")
	for _, i := range listening {
		w.hosts[i].ServeEcho("[::]:9")
	}
	service = net.JoinHostPort(vip, "9")
	to := net.JoinHostPort(map[string]string{vip4: "192.0.2.21", vip6: "2001:db8::21"}[vip], "9")
	for i, k := range w.kernels {
		reconcile(w.t, k, kerneltest.Parse(w.t, fmt.Sprintf("guard %[1]s\naddress %[1]s dev dummy-lvs\nguard TCP %[2]s\nguard marked TCP %[2]s\n"+
			"service marked TCP %[2]s rr\ndestination marked TCP %[2]s %[3]s DR weight 1\n", vip, service, to)))
		w.relay(i, k, moving)
	}
	return service
}

// relay makes a director relay unknown connections to the other one.
func (w *twins) relay(i int, k *kernel.Client, moving bool) {
	w.t.Helper()
	setRelay(w.t, k, guard.Relay{
		Interface: "eth0",
		To:        both(fmt.Sprintf("192.0.2.%d", 3-i), fmt.Sprintf("2001:db8::%d", 3-i)),
		Moving:    map[netip.Addr]bool{netip.MustParseAddr(vip4): moving, netip.MustParseAddr(vip6): moving},
		Directors: []net.HardwareAddr{w.hosts[1-i].MAC("eth0")},
	})
}

// The relay returns a connection to the director that scheduled it to an external server. A local
// process listens on the same port there, and must not get the packets.
func TestRelayedPacketsOfAMarkedServiceReachIPVS(t *testing.T) {
	for name, vip := range map[string]string{"IPv4": vip4, "IPv6": vip6} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t)
			conn := w.client.Connect("tcp", w.externalServer(vip, false, 0))
			conn.Echo("before")
			w.activate(1, vip)
			for range 3 {
				if got, err := conn.Try("relayed"); err != nil || got != "relayed" {
					t.Fatalf("the echo is %q, %v", got, err)
				}
			}
		})
	}
}

// The new director does not know the connection yet, and its local listener must not get it.
func TestRecentConnectionsSurviveAMoveToAListeningDirector(t *testing.T) {
	for name, vip := range map[string]string{"IPv4": vip4, "IPv6": vip6} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t)
			conn := w.client.Connect("tcp", w.externalServer(vip, true, 0, 1))
			conn.Echo("before")
			w.activate(1, vip)
			for range 3 {
				if got, err := conn.Try("relayed"); err != nil || got != "relayed" {
					t.Fatalf("the echo is %q, %v", got, err)
				}
			}
			w.relay(1, w.kernels[1], false)
			if _, err := conn.Try("old"); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("after the VIP has stopped moving: %v, want a reset", err)
			}
		})
	}
}
