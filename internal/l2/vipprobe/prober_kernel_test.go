//go:build kernel

package vipprobe_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
)

const (
	vip4, vip6    = "192.0.2.100", "2001:db8::100"
	kernelTimeout = time.Minute
)

// lab has a probed director, a probing director, a real server and a client.
type lab struct {
	t                                *testing.T
	director, prober, server, client *netlab.NS
	kernels                          [2]*kernel.Client
}

// services is the state for port 80 of both VIPs. %[1]d is the last part of the director's address,
// %[2]s is "marked " or empty, and %[3]d is the last part of the real server's address.
const services = `
guard 192.0.2.100
guard TCP 192.0.2.100:80
address 192.0.2.100 dev dummy-lvs src 192.0.2.%[1]d
service %[2]sTCP 192.0.2.100:80 rr
destination %[2]sTCP 192.0.2.100:80 192.0.2.%[3]d:80 DR weight 1
guard 2001:db8::100
guard TCP [2001:db8::100]:80
address 2001:db8::100 dev dummy-lvs
service %[2]sTCP [2001:db8::100]:80 rr
destination %[2]sTCP [2001:db8::100]:80 [2001:db8::%[3]d]:80 DR weight 1
`

const marks = `
guard marked TCP 192.0.2.100:80
guard marked TCP [2001:db8::100]:80
`

func newLab(t *testing.T, marked string, server int) *lab {
	t.Helper()
	segment := netlab.NewNetwork(t)
	l := &lab{t: t, server: segment.Host("192.0.2.21/24", "2001:db8::21/64")}
	l.director, l.prober = segment.Host("192.0.2.2/24", "2001:db8::2/64"), segment.Host("192.0.2.3/24", "2001:db8::3/64")
	l.client = segment.Host("192.0.2.10/24", "2001:db8::10/64")
	for _, vip := range []string{vip4, vip6} {
		l.client.Neighbor("eth0", vip, l.director.MAC("eth0"))
	}
	directors := []*netlab.NS{l.director, l.prober}
	for i, ns := range directors {
		k, err := kernel.New(netns.Options{NetNS: ns.Path(), StateDir: t.TempDir(), Timeout: kernelTimeout})
		l.must("opening the kernel", err)
		t.Cleanup(func() { _ = k.Close() })
		l.must("preparing the node", k.Prepare(t.Context(), netstate.Node{Interface: "eth0", Guard: true}))
		l.must("setting the directors", k.Guard.SetDirectors(t.Context(), []net.HardwareAddr{directors[1-i].MAC("eth0")}))
		text := fmt.Sprintf(services, i+2, marked, server)
		if marked != "" {
			text += marks
		}
		l.kernels[i] = k
		l.program(k, text)
	}
	server4, err := loopback.NewRealServer(netns.Options{NetNS: l.server.Path(), StateDir: t.TempDir(), Timeout: kernelTimeout})
	l.must("opening the server's kernel", err)
	t.Cleanup(func() { _ = server4.Close() })
	l.must("preparing the server", server4.Prepare(t.Context(), []netip.Addr{netip.MustParseAddr(vip4), netip.MustParseAddr(vip6)}))
	return l
}

// program adds state to a director's kernel.
func (l *lab) program(k *kernel.Client, text string) {
	l.t.Helper()
	for _, op := range netstate.Diff(netstate.New(), kerneltest.Parse(l.t, text)) {
		l.must("programming the kernel", k.Apply(l.t.Context(), op))
	}
}

// datagrams sends UDP packets from the client to port 80 of a VIP.
func (l *lab) datagrams(vip string, number int) {
	l.t.Helper()
	l.must("sending datagrams", l.client.Do(func() error {
		for range number {
			// Use a new socket each time, because the ICMP error would fail the next write.
			conn, err := net.Dial("udp", net.JoinHostPort(vip, "80"))
			if err != nil {
				return err
			}
			_, err = conn.Write([]byte("?"))
			if err := errors.Join(err, conn.Close()); err != nil {
				return err
			}
		}
		return nil
	}))
}

func (l *lab) must(what string, err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatalf("%s: %v", what, err)
	}
}

// listen opens port 80 on all addresses. The returned function reports whether a connection was
// accepted.
func (l *lab) listen(ns *netlab.NS) func() bool {
	l.t.Helper()
	var listener net.Listener
	l.must("listening", ns.Do(func() error {
		var err error
		listener, err = net.Listen("tcp", "[::]:80")
		return err
	}))
	l.t.Cleanup(func() { _ = listener.Close() })
	return func() bool {
		_ = listener.(*net.TCPListener).SetDeadline(time.Now().Add(200 * time.Millisecond))
		_, err := listener.Accept()
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			l.t.Error(err)
		}
		return err == nil
	}
}

// probe probes the director for the services of both families.
func (l *lab) probe(marked bool) map[string]vipprobe.State {
	l.t.Helper()
	prober := vipprobe.Prober{
		Node: "lb-2", Interface: l.prober.Link("eth0").Attrs().Index, MAC: l.prober.MAC("eth0"),
		Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.3/24"), netip.MustParsePrefix("2001:db8::3/64")},
	}
	director := vipprobe.Director{Node: "lb-1", MAC: l.director.MAC("eth0")}
	var asked []netstate.ServiceKey
	for _, vip := range []string{vip4, vip6} {
		asked = append(asked, netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: netstate.TCP, Port: 80, Marked: marked})
	}
	found := map[string]vipprobe.State{}
	l.must("probing", l.prober.Do(func() error {
		results, err := prober.Probe(l.t.Context(), director, asked)
		for _, r := range results {
			if r.By != "lb-2" || r.Director != "lb-1" || r.At.IsZero() {
				l.t.Errorf("the result is %+v", r)
			}
			found[r.Service.Key.Addr.String()] = r.State
		}
		return err
	}))
	return found
}

func (l *lab) want(state vipprobe.State, marked bool) {
	l.t.Helper()
	if diff := cmp.Diff(map[string]vipprobe.State{vip4: state, vip6: state}, l.probe(marked)); diff != "" {
		l.t.Errorf("probing (-want +got):\n%s", diff)
	}
}

// droppingChains returns the director's chains that drop a packet, by VIP.
func (l *lab) droppingChains() map[string][]firewall.Chain {
	l.t.Helper()
	found := map[string][]firewall.Chain{}
	for _, vip := range []string{vip4, vip6} {
		l.must("finding firewall chains", l.director.Do(func() error {
			chains, err := firewall.Find(context.Background(), firewall.Packet{Interface: "eth0", VIP: netip.MustParseAddr(vip), Protocol: netstate.TCP, Port: 80})
			found[vip] = chains
			return err
		}))
	}
	return found
}

// addFirewall gives the director a host firewall that accepts established connections and SSH, and
// applies rest to everything else. The returned function allows port 80.
func (l *lab) addFirewall(rest ...expr.Any) (allow func()) {
	l.t.Helper()
	var conn *nftables.Conn
	l.must("opening nftables", l.director.Do(func() error {
		var err error
		conn, err = nftables.New(nftables.AsLasting())
		return err
	}))
	l.t.Cleanup(func() { _ = conn.CloseLasting() })
	table := conn.AddTable(&nftables.Table{Name: "filter", Family: nftables.TableFamilyINet})
	chain := conn.AddChain(&nftables.Chain{
		Table: table, Name: "input", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter,
	})
	accept := &expr.Verdict{Kind: expr.VerdictAccept}
	port := func(number uint16) []expr.Any {
		return []expr.Any{
			&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{unix.IPPROTO_TCP}},
			&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1},
			&expr.Cmp{Register: 1, Data: binaryutil.BigEndian.PutUint16(number)}, accept,
		}
	}
	for _, exprs := range [][]expr.Any{
		{
			&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
			&expr.Bitwise{
				SourceRegister: 1, DestRegister: 1, Len: 4, Xor: make([]byte, 4),
				Mask: binaryutil.NativeEndian.PutUint32(expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED),
			},
			&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)}, accept,
		},
		// Every firewall accepts ICMPv6, which NDP needs.
		{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{unix.IPPROTO_ICMPV6}}, accept},
		port(22), rest,
	} {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: exprs})
	}
	l.must("installing the firewall", conn.Flush())
	return func() {
		l.t.Helper()
		conn.InsertRule(&nftables.Rule{Table: table, Chain: chain, Exprs: port(80)})
		l.must("allowing the VIPs", conn.Flush())
	}
}

var (
	drops = []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}
	// firewalld uses prohibits; some administrators use resets.
	prohibits = []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}}
	resets    = []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Reject{Type: unix.NFT_REJECT_TCP_RST},
	}
)

func TestProbeDetectsFirewall(t *testing.T) {
	for name, c := range map[string]struct {
		rest []expr.Any
		want vipprobe.State
	}{
		"drop": {drops, vipprobe.Dropped}, "prohibit": {prohibits, vipprobe.Dropped}, "reset": {resets, vipprobe.Refused},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "", 21)
			connected := l.listen(l.server)
			l.want(vipprobe.Reached, false)
			if diff := cmp.Diff(map[string][]firewall.Chain{vip4: nil, vip6: nil}, l.droppingChains()); diff != "" {
				t.Errorf("chains that drop (-want +got):\n%s", diff)
			}
			allow := l.addFirewall(c.rest...)
			l.want(c.want, false)
			wantChains := []firewall.Chain{{Family: "inet", Table: "filter", Name: "input"}}
			if diff := cmp.Diff(map[string][]firewall.Chain{vip4: wantChains, vip6: wantChains}, l.droppingChains()); diff != "" {
				t.Errorf("chains that drop (-want +got):\n%s", diff)
			}
			allow()
			l.want(vipprobe.Reached, false)
			if got := l.droppingChains(); len(got[vip4])+len(got[vip6]) > 0 {
				t.Errorf("%v drop although the port is allowed", got)
			}
			if connected() {
				t.Error("the real server's application accepted a connection")
			}
		})
	}
}

func TestRefusingServerIsNotDropped(t *testing.T) {
	l := newLab(t, "", 21)
	l.want(vipprobe.Refused, false)
}

// The prober's node is the only real server, so its own guard receives the forwarded SYN.
func TestProberAsRealServer(t *testing.T) {
	l := newLab(t, "", 3)
	l.listen(l.prober)
	l.want(vipprobe.Reached, false)
	l.addFirewall(drops...)
	l.want(vipprobe.Dropped, false)
}

func TestProbeMarkedServices(t *testing.T) {
	l := newLab(t, "marked ", 21)
	l.listen(l.server)
	l.want(vipprobe.Reached, true)
	l.addFirewall(drops...)
	l.want(vipprobe.Dropped, true)
}
