//go:build kernel

package kernel_test

import (
	"bytes"
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestHostPortsDoNotAnswerOnTheVIP(t *testing.T) {
	cases := map[string]struct {
		node        netstate.Node
		wantRefused bool
	}{
		"with the guard":    {guarded, true},
		"without the guard": {unguarded, false},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.program(tc.node, web4)
			l.director.ServeTCP("[::]:8080", "host port")
			l.director.ServeUDP(vip4+":5353", "host port")
			for _, network := range []string{"tcp", "udp"} {
				address := map[string]string{"tcp": vip4 + ":8080", "udp": vip4 + ":5353"}[network]
				if !tc.wantRefused {
					wantCounts(t, count(t, l.client, network, address, 1), map[string]int{"host port": 1})
				} else if err := l.client.Refused(network, address); err != nil {
					t.Errorf("want a refusal: %v", err)
				}
			}
			wantCounts(t, count(t, l.client, "tcp", director4+":8080", 1), map[string]int{"host port": 1})
			wantCounts(t, count(t, l.client, "tcp", vip4+":80", 3), map[string]int{"s1": 1, "s2": 2})
			if err := l.client.Ping(vip4); err != nil {
				t.Errorf("ping: %v", err)
			}
		})
	}
}

// redirectPort80 adds NodePort-style NAT rules that redirect port 80 of every local address to
// 30080.
func redirectPort80(t *testing.T, ns *netlab.NS) {
	t.Helper()
	conn := dialNFT(t, ns)
	table := conn.AddTable(&nftables.Table{Name: "proxy", Family: nftables.TableFamilyIPv4})
	chain := conn.AddChain(&nftables.Chain{
		Table: table, Name: "prerouting", Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityNATDest,
	})
	output := conn.AddChain(&nftables.Chain{
		Table: table, Name: "output", Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityNATDest,
	})
	for _, c := range []*nftables.Chain{chain, output} {
		conn.AddRule(&nftables.Rule{Table: table, Chain: c, Exprs: []expr.Any{
			&expr.Fib{Register: 1, FlagDADDR: true, ResultADDRTYPE: true},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
			&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
			&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.BigEndian.PutUint16(80)},
			&expr.Immediate{Register: 1, Data: binaryutil.BigEndian.PutUint16(30080)},
			&expr.Redir{RegisterProtoMin: 1, RegisterProtoMax: 1, Flags: unix.NF_NAT_RANGE_PROTO_SPECIFIED},
		}})
	}
	flush(t, conn)
	ns.ServeTCP("[::]:30080", "node port")
}

func dialNFT(t *testing.T, ns *netlab.NS) *nftables.Conn {
	t.Helper()
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func flush(t *testing.T, conn *nftables.Conn) {
	t.Helper()
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
}

func TestForeignDNATDoesNotCaptureAService(t *testing.T) {
	const left = "guard proxied TCP 192.0.2.100:80\n"
	cases := map[string]struct {
		node  netstate.Node
		state string
		want  map[string]int
	}{
		"with the guard":                {guarded, web4, map[string]int{"s1": 2, "s2": 4}},
		"without the guard":             {unguarded, web4, map[string]int{"node port": 6}},
		"a proxied service is captured": {guarded, web4 + left, map[string]int{"node port": 6}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			redirectPort80(t, l.director)
			l.program(tc.node, tc.state)
			wantCounts(t, count(t, l.client, "tcp", vip4+":80", 6), tc.want)
			wantCounts(t, count(t, l.director, "tcp", vip4+":80", 6), tc.want)
			// The rules still apply to the node's own address.
			wantCounts(t, count(t, l.client, "tcp", director4+":80", 1), map[string]int{"node port": 1})
		})
	}
}

// dropInvalid adds a firewall that drops packets in conntrack state INVALID. The returned function
// counts them.
func dropInvalid(t *testing.T, ns *netlab.NS) func() uint64 {
	t.Helper()
	conn := dialNFT(t, ns)
	table := conn.AddTable(&nftables.Table{Name: "firewall", Family: nftables.TableFamilyINet})
	for name, hook := range map[string]*nftables.ChainHook{
		"input": nftables.ChainHookInput, "forward": nftables.ChainHookForward, "output": nftables.ChainHookOutput,
	} {
		chain := conn.AddChain(&nftables.Chain{
			Table: table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter,
		})
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
			&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
			&expr.Bitwise{
				SourceRegister: 1, DestRegister: 1, Len: 4,
				Mask: binaryutil.NativeEndian.PutUint32(expr.CtStateBitINVALID), Xor: make([]byte, 4),
			},
			&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)},
			&expr.Counter{},
			&expr.Verdict{Kind: expr.VerdictDrop},
		}})
	}
	flush(t, conn)
	return func() uint64 {
		total := uint64(0)
		for _, name := range []string{"input", "forward", "output"} {
			rules, err := conn.GetRules(table, &nftables.Chain{Table: table, Name: name})
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range rules {
				for _, e := range r.Exprs {
					if c, ok := e.(*expr.Counter); ok {
						total += c.Packets
					}
				}
			}
		}
		return total
	}
}

func TestTheGuardAvoidsInvalidPackets(t *testing.T) {
	cases := map[string]struct {
		node    netstate.Node
		wantAny bool
	}{
		"with the guard":    {guarded, false},
		"without the guard": {unguarded, true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.program(tc.node, web4)
			dropped := dropInvalid(t, l.director)
			// The requests succeed either way, because only the closing packets are dropped.
			wantCounts(t, count(t, l.client, "tcp", vip4+":80", 6), map[string]int{"s1": 2, "s2": 4})
			if tc.node.Guard {
				wantCounts(t, count(t, l.director, "tcp", vip4+":80", 6), map[string]int{"s1": 2, "s2": 4})
			}
			if n := dropped(); (n > 0) != tc.wantAny {
				t.Errorf("the firewall dropped %d packets, want any: %t", n, tc.wantAny)
			}
		})
	}
}

// ICMP errors must reach the connection's server and the VIPs must answer pings, although conntrack
// knows none of the connections.
func TestICMPPassesAFirewallThatDropsInvalid(t *testing.T) {
	l := newLab(t)
	for _, s := range l.servers {
		s.ServeEcho("[::]:7")
	}
	l.program(guarded, echoes+"address 192.0.2.100 dev eth0\naddress 2001:db8::100 dev eth0\n")
	dropped := dropInvalid(t, l.director)
	// This host has no static neighbor entries, so it must resolve the VIPs.
	neighbor := l.network.Host("192.0.2.30/24", "2001:db8::30/64")
	for vip, address := range map[string]string{vip4: vip4 + ":7", vip6: "[" + vip6 + "]:7"} {
		conn := l.client.Connect("tcp", address)
		conn.Echo("before")
		arrived := []func() int{l.servers[0].Sniff("eth0", isTooBig), l.servers[1].Sniff("eth0", isTooBig)}
		conn.TooBig()
		conn.Echo("after")
		if first, second := arrived[0](), arrived[1](); first+second != 1 {
			t.Errorf("%s: %d and %d errors reach the servers, want one", vip, first, second)
		}
		if err := neighbor.Ping(vip); err != nil {
			t.Errorf("%s does not answer: %v", vip, err)
		}
	}
	if n := dropped(); n > 0 {
		t.Errorf("the firewall dropped %d packets", n)
	}
}

// isTooBig matches ICMP "fragmentation needed" and ICMPv6 "packet too big".
func isTooBig(frame []byte) bool {
	const ethernet, ipv4Header, ipv6Header = 14, 20, 40
	if len(frame) <= ethernet+ipv6Header {
		return false
	}
	if frame[12] == 0x86 {
		return frame[ethernet+6] == unix.IPPROTO_ICMPV6 && frame[ethernet+ipv6Header] == 2
	}
	return frame[12] == 0x08 && frame[ethernet+9] == unix.IPPROTO_ICMP && frame[ethernet+ipv4Header] == 3
}

func TestTheGuardDropsSpoofedNodeAddresses(t *testing.T) {
	cases := map[string]struct {
		node       netstate.Node
		wantPassed bool
	}{
		"with the guard":    {guarded, false},
		"without the guard": {unguarded, true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.program(tc.node, web4)
			received := l.director.ReceiveUDP(director4 + ":9")
			l.client.SendUDP(l.director.MAC("eth0"), director4+":1000", director4+":9", "spoofed")
			l.client.SendUDP(l.director.MAC("eth0"), client4+":1000", director4+":9", "honest")
			// Frames from one sender stay in order, so the genuine one arrives last.
			got := received("honest")
			if passed := len(got) == 2; passed != tc.wantPassed {
				t.Errorf("the director received %q, want the spoofed datagram: %t", got, tc.wantPassed)
			}
		})
	}
}

func TestTheGuardIsRepairedAfterAFlush(t *testing.T) {
	l := newLab(t)
	want := l.program(guarded, web4)
	l.director.ServeTCP("[::]:8080", "host port")
	conn := dialNFT(t, l.director)
	conn.FlushRuleset()
	flush(t, conn)
	wantCounts(t, count(t, l.client, "tcp", vip4+":8080", 1), map[string]int{"host port": 1})

	// Prepare alone restores the complete guard.
	prepare(t, l.kernel, guarded)
	if err := l.client.Refused("tcp", vip4+":8080"); err != nil {
		t.Error(err)
	}
	wantCounts(t, count(t, l.client, "tcp", vip4+":80", 3), map[string]int{"s1": 1, "s2": 2})
	reconcile(t, l.kernel, want)
	wantState(t, l.kernel, want)
	if err := l.client.Refused("tcp", vip4+":8080"); err != nil {
		t.Error(err)
	}
	wantCounts(t, count(t, l.client, "tcp", vip4+":80", 3), map[string]int{"s1": 1, "s2": 2})

	// Applying an entry also rebuilds the guard.
	conn.FlushRuleset()
	flush(t, conn)
	apply(t, l.kernel, netstate.Diff(netstate.New(), want)...)
	wantState(t, l.kernel, want)
}

// A director that starts after a flush runs its first audit before it rebuilds the guard.
func TestAdoptedGuardEntriesAreIndexedWithoutAnAudit(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	want := kerneltest.Parse(t, web4)
	before := openAt(t, ns, dir)
	prepare(t, before, guarded)
	reconcile(t, before, want)
	conn := dialNFT(t, ns)
	conn.FlushRuleset()
	flush(t, conn)
	after := openAt(t, ns, dir)
	if _, err := after.Keys(t.Context()); err != nil {
		t.Fatal(err)
	}
	prepare(t, after, guarded)
	wantState(t, after, want)
}

func TestTheGuardAdoptsThousandsOfServices(t *testing.T) {
	// More than fit into one attribute (64 KiB) or the default socket buffer.
	const services = 6000
	l := newLab(t)
	l.program(unguarded, "address 2001:db8::100 dev dummy-lvs\n")
	table, err := libipvs.New(l.director.Path())
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	for i := range uint16(services) {
		if err := table.NewService(&libipvs.Service{
			AddressFamily: unix.AF_INET6, Address: net.ParseIP(vip6), Netmask: 128,
			Protocol: unix.IPPROTO_TCP, Port: i + 1, SchedName: "rr",
		}); err != nil {
			t.Fatal(err)
		}
	}
	prepare(t, l.kernel, guarded)
	guard := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
	set, err := dialNFT(t, l.director).GetSetByName(guard, "services6")
	if err != nil {
		t.Fatal(err)
	}
	elements, err := dialNFT(t, l.director).GetSetElements(set)
	if err != nil {
		t.Fatal(err)
	}
	if len(elements) != services {
		t.Errorf("the guard has %d services, want %d", len(elements), services)
	}
}

func TestPrepareKeepsCorrectGuardRules(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4)
	rules := func() []uint64 {
		conn := dialNFT(t, l.director)
		table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
		rules, err := conn.GetRules(table, &nftables.Chain{Table: table, Name: "prerouting"})
		if err != nil {
			t.Fatal(err)
		}
		var handles []uint64
		for _, r := range rules {
			handles = append(handles, r.Handle)
		}
		return handles
	}
	before := rules()
	prepare(t, l.kernel, guarded)
	if after := rules(); len(before) == 0 || before[0] != after[0] {
		t.Errorf("rules %v became %v: they were replaced", before, after)
	}
	// Deleted rules are restored, and the entries stay.
	conn := dialNFT(t, l.director)
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
	conn.FlushChain(&nftables.Chain{Table: table, Name: "output"})
	flush(t, conn)
	want := l.program(guarded, web4)
	if after := rules(); before[0] == after[0] {
		t.Error("the rules were not replaced")
	}
	wantState(t, l.kernel, want)
}

// A director calls Prepare and SetDirectors from different goroutines.
func TestConcurrentPrepareDoesNotRevertGuardSettings(t *testing.T) {
	ns := node(t)
	k, conn := open(t, ns), dialNFT(t, ns)
	prepare(t, k, guarded)
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
	audit := func() error { return k.Prepare(t.Context(), guarded) }
	for round := range byte(30) {
		mac := net.HardwareAddr{2, 0, 0, 0, 0, round}
		setDirectors := func() error { return k.Guard.SetDirectors(t.Context(), []net.HardwareAddr{mac}) }
		var all sync.WaitGroup
		for _, call := range []func() error{audit, audit, audit, setDirectors, audit, audit} {
			all.Go(func() {
				if err := call(); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		set, err := conn.GetSetByName(table, "directors")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := conn.GetSetElements(set); err != nil || len(got) != 1 || !bytes.Equal(got[0].Key, mac) {
			t.Fatalf("round %d: the guard has the directors %v, %v, want %s", round, got, err, mac)
		}
	}
}

func TestTheGuardDropsOtherPortsOfAnIPv6VIP(t *testing.T) {
	l := newLab(t)
	l.program(guarded, "guard 2001:db8::100\naddress 2001:db8::100 dev dummy-lvs\n")
	l.director.ServeTCP("[::]:8080", "host port")
	if err := l.client.Refused("tcp", "[2001:db8::100]:8080"); err != nil {
		t.Error(err)
	}
	wantCounts(t, count(t, l.client, "tcp", "[2001:db8::2]:8080", 1), map[string]int{"host port": 1})
	apply(t, l.kernel, netstate.GuardChange{
		Verb: netstate.Del, Entry: netstate.GuardKey{VIP: netip.MustParseAddr(vip6)},
	})
	wantCounts(t, count(t, l.client, "tcp", "[2001:db8::100]:8080", 1), map[string]int{"host port": 1})
}

func TestLaterFragmentsPass(t *testing.T) {
	cases := map[string]struct{ vip, server string }{
		"IPv4": {vip4, "192.0.2.21"},
		"IPv6": {vip6, "2001:db8::21"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			service := netip.AddrPortFrom(netip.MustParseAddr(tc.vip), 53).String()
			server := netip.AddrPortFrom(netip.MustParseAddr(tc.server), 53).String()
			l.servers[0].ServeUDP(service, "s1")
			l.program(guarded, "guard "+tc.vip+"\nguard UDP "+service+"\naddress "+tc.vip+" dev dummy-lvs\n"+
				"service UDP "+service+" rr\ndestination UDP "+service+" "+server+" DR weight 1\n")
			// 4000 bytes arrive as three fragments, and no conntrack reassembles them before the
			// guard.
			if answer, err := l.client.RequestUDP(service, 4000); err != nil || answer != "s1" {
				t.Errorf("the answer is %q, %v", answer, err)
			}
		})
	}
}
