//go:build kernel

package kernel_test

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// echoes has a service on the echo port of both VIPs.
const echoes = `
guard 192.0.2.100
guard TCP 192.0.2.100:7
address 192.0.2.100 dev dummy-lvs src 192.0.2.2
service TCP 192.0.2.100:7 rr
destination TCP 192.0.2.100:7 192.0.2.21:7 DR weight 1
destination TCP 192.0.2.100:7 192.0.2.22:7 DR weight 1
guard 2001:db8::100
guard TCP [2001:db8::100]:7
address 2001:db8::100 dev dummy-lvs
service TCP [2001:db8::100]:7 rr
destination TCP [2001:db8::100]:7 [2001:db8::21]:7 DR weight 1
destination TCP [2001:db8::100]:7 [2001:db8::22]:7 DR weight 1
`

// otherEchoes is the same on the other director.
var otherEchoes = strings.ReplaceAll(echoes, "src 192.0.2.2", "src "+other4)

// pair is a lab with a second director. Both have the state echoes.
type pair struct {
	*lab
	other       *netlab.NS
	otherKernel *kernel.Client
}

const other4, other6 = "192.0.2.3", "2001:db8::3"

func newPair(t *testing.T) pair {
	t.Helper()
	p := pair{lab: newLab(t)}
	for _, s := range p.servers {
		s.ServeEcho("[::]:7")
	}
	p.other = p.network.Host(other4+"/24", other6+"/64")
	p.otherKernel = open(t, p.other)
	p.program(guarded, echoes)
	prepare(t, p.otherKernel, guarded)
	reconcile(t, p.otherKernel, kerneltest.Parse(t, otherEchoes))
	return p
}

// move makes the client send to the other director from now on.
func (p pair) move() {
	p.client.Neighbor("eth0", vip4, p.other.MAC("eth0"))
	p.client.Neighbor("eth0", vip6, p.other.MAC("eth0"))
}

// moveBack makes the client send to the first director again.
func (p pair) moveBack() {
	p.client.Neighbor("eth0", vip4, p.director.MAC("eth0"))
	p.client.Neighbor("eth0", vip6, p.director.MAC("eth0"))
}

// both returns relay targets for both VIPs.
func both(to4, to6 string) map[netip.Addr]netip.Addr {
	return map[netip.Addr]netip.Addr{
		netip.MustParseAddr(vip4): netip.MustParseAddr(to4),
		netip.MustParseAddr(vip6): netip.MustParseAddr(to6),
	}
}

// toFirst is the other director's relay to the first.
func (p pair) toFirst() guard.Relay {
	return guard.Relay{
		Interface: "eth0",
		To:        both(director4, "2001:db8::2"),
		Directors: []net.HardwareAddr{p.director.MAC("eth0")},
	}
}

func (p pair) toOther() guard.Relay {
	return guard.Relay{
		Interface: "eth0",
		To:        both(other4, other6),
		Directors: []net.HardwareAddr{p.other.MAC("eth0")},
	}
}

func setRelay(t *testing.T, k *kernel.Client, relay guard.Relay) {
	t.Helper()
	if err := k.Guard.SetRelay(t.Context(), relay); err != nil {
		t.Fatal(err)
	}
}

func TestTheRelayKeepsConnectionsWhenTheVIPMoves(t *testing.T) {
	for name, address := range map[string]string{"IPv4": vip4 + ":7", "IPv6": "[" + vip6 + "]:7"} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			setRelay(t, p.otherKernel, p.toFirst())
			setRelay(t, p.kernel, p.toOther())
			conn := p.client.Connect("tcp", address)
			if got := conn.Echo("before"); got != "before" {
				t.Fatalf("the echo is %q", got)
			}
			p.move()
			for range 3 {
				if got := conn.Echo("after"); got != "after" {
					t.Fatalf("the echo is %q", got)
				}
			}
			if got := p.client.Connect("tcp", address).Echo("new"); got != "new" {
				t.Errorf("a new connection echoed %q", got)
			}
			// Without the relay the new director does not know the connection.
			setRelay(t, p.otherKernel, guard.Relay{})
			if _, err := conn.Try("unknown"); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("without a relay: %v, want a reset", err)
			}
		})
	}
}

// VIPs of different groups can have different previous directors, or none.
func TestEachVIPIsRelayedSeparately(t *testing.T) {
	p := newPair(t)
	opened := map[string]string{vip4: vip4 + ":7", vip6: "[" + vip6 + "]:7"}
	for _, vip := range []string{vip4, vip6, vip4} {
		relay := p.toFirst()
		for other := range relay.To {
			if other.String() != vip {
				delete(relay.To, other)
			}
		}
		setRelay(t, p.otherKernel, relay)
		p.moveBack()
		conns := map[string]interface {
			Try(string) (string, error)
		}{}
		for vip, address := range opened {
			conn := p.client.Connect("tcp", address)
			conn.Echo("before")
			conns[vip] = conn
		}
		p.move()
		for other, conn := range conns {
			_, err := conn.Try("after")
			if other == vip && err != nil {
				t.Errorf("only %s is relayed, but its connection ended: %v", vip, err)
			}
			if other != vip && !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("only %s is relayed, and a connection to %s ended with %v, want a reset", vip, other, err)
			}
		}
	}
}

func TestChangingRelayedVIPsKeepsTheRules(t *testing.T) {
	ns := node(t)
	k, conn := open(t, ns), dialNFT(t, ns)
	prepare(t, k, guarded)
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyIPv4}
	var first uint64
	for _, to := range []map[string]string{
		{"192.0.2.100": other4},
		{"192.0.2.100": other4, "192.0.2.101": other4, "192.0.2.102": other4},
		{"192.0.2.100": other4, "192.0.2.101": "192.0.2.4"},
		{"192.0.2.103": other4},
	} {
		relay := guard.Relay{Interface: "eth0", To: map[netip.Addr]netip.Addr{}}
		want := map[string]string{}
		for vip, director := range to {
			relay.To[netip.MustParseAddr(vip)] = netip.MustParseAddr(director)
			want[string(net.ParseIP(vip).To4())] = string(net.ParseIP(director).To4())
		}
		setRelay(t, k, relay)
		elements, err := conn.GetSetElements(&nftables.Set{Table: table, Name: "relay4", IsMap: true})
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		for _, e := range elements {
			got[string(e.Key)] = string(e.Val)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("relay targets (-want +got):\n%s", diff)
		}
		rules, err := conn.GetRules(table, &nftables.Chain{Table: table, Name: "input"})
		if err != nil || len(rules) == 0 {
			t.Fatalf("rules %v, %v", rules, err)
		}
		if first == 0 {
			first = rules[0].Handle
		}
		if rules[0].Handle != first {
			t.Errorf("the rules were replaced for %v", to)
		}
	}
}

func TestAConnectionThatNoDirectorKnowsIsReset(t *testing.T) {
	p := newPair(t)
	// The connection bypasses the directors, so neither knows it.
	p.client.Neighbor("eth0", vip4, p.servers[0].MAC("eth0"))
	conn := p.client.Connect("tcp", vip4+":7")
	conn.Echo("hello")
	setRelay(t, p.kernel, p.toOther())
	setRelay(t, p.otherKernel, p.toFirst())
	p.move()
	began := time.Now()
	if _, err := conn.Try("unknown"); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("after %s: %v, want a reset", time.Since(began), err)
	}
}

// Neither director has the other's MAC address, so each would relay the other's packets back.
func TestTheRelayDoesNotLoopBetweenUnknownDirectors(t *testing.T) {
	for _, vip := range []string{vip4, vip6} {
		t.Run(vip, func(t *testing.T) {
			p := newPair(t)
			p.client.Neighbor("eth0", vip, p.servers[0].MAC("eth0"))
			conn := p.client.Connect("tcp", net.JoinHostPort(vip, "7"))
			conn.Echo("hello")
			toOther, toFirst := p.toOther(), p.toFirst()
			toOther.Directors, toFirst.Directors = nil, nil
			setRelay(t, p.kernel, toOther)
			setRelay(t, p.otherKernel, toFirst)
			p.move()
			if _, err := conn.Try("unknown"); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("the connection ends by %v, want a reset", err)
			}
		})
	}
}

func TestTheRelayOutlivesItsProcessAndAFlush(t *testing.T) {
	p := newPair(t)
	setRelay(t, p.otherKernel, p.toFirst())
	conn := p.client.Connect("tcp", vip4+":7")
	p.move()
	conn.Echo("moved")

	// A new process has not called SetRelay yet.
	next := open(t, p.other)
	prepare(t, next, guarded)
	conn.Echo("adopted")

	nft := dialNFT(t, p.other)
	for _, table := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyINet} {
		nft.DelTable(&nftables.Table{Name: "lvs-operator", Family: table})
	}
	// Without a guard, even the client's delayed ACK would cause a reset.
	p.moveBack()
	flush(t, nft)
	prepare(t, p.otherKernel, guarded)
	p.move()
	// Prepare alone restores the complete guard.
	conn.Echo("repaired")
	reconcile(t, p.otherKernel, kerneltest.Parse(t, otherEchoes))
	conn.Echo("audited")
}

func TestProbeDetectsAnUnreachableNeighbor(t *testing.T) {
	l := newLab(t)
	server := netip.MustParseAddr("192.0.2.21")
	waitFor := func(want bool) {
		t.Helper()
		deadline := time.Now().Add(timeout)
		for time.Now().Before(deadline) {
			there, err := l.kernel.Links.Probe(t.Context(), "eth0", server)
			if err != nil {
				t.Fatal(err)
			}
			macs, err := l.kernel.Links.Neighbors(t.Context(), "eth0")
			if err != nil {
				t.Fatal(err)
			}
			if there == want && (macs[server] != nil) == want {
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
		t.Fatalf("the neighbor did not reach the state reachable=%t", want)
	}
	waitFor(true)
	if err := l.servers[0].Links().LinkSetDown(l.servers[0].Link("eth0")); err != nil {
		t.Fatal(err)
	}
	waitFor(false)
	l.servers[0].Up("eth0")
	waitFor(true)
}

func TestNoRelayIsLeftBehind(t *testing.T) {
	p := newPair(t)
	setRelay(t, p.kernel, p.toOther())
	if err := p.kernel.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	tables, err := dialNFT(t, p.director).ListTables()
	if err != nil {
		t.Fatal(err)
	}
	if len(tables) > 0 {
		t.Errorf("%d tables are left, the first %q", len(tables), tables[0].Name)
	}
}

func TestSetRelayIsDiscardedWithoutAGuard(t *testing.T) {
	p := newPair(t)
	prepare(t, p.kernel, unguarded)
	setRelay(t, p.kernel, p.toOther())
	// A stored relay would make the guard fail on a kernel that cannot relay.
	prepare(t, p.kernel, guarded)
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyIPv4}
	rules, err := dialNFT(t, p.director).GetRules(table, &nftables.Chain{Table: table, Name: "input"})
	if err != nil {
		t.Fatal(err)
	}
	if len(rules) > 0 {
		t.Errorf("the relay has %d rules, want none", len(rules))
	}
}
