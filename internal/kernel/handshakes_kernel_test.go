//go:build kernel

package kernel_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
)

// pathsOf returns the sorted paths that a method of handshakes.Observer reports.
func pathsOf(t *testing.T, read func() (map[netstate.Path]time.Duration, error)) (paths []string) {
	t.Helper()
	ages, err := read()
	if err != nil {
		t.Fatal(err)
	}
	for path := range ages {
		paths = append(paths, fmt.Sprint(path.To, " via ", path.Via))
	}
	slices.Sort(paths)
	return paths
}

// observeHandshakes installs an Observer's rules.
func observeHandshakes(t *testing.T, o *handshakes.Observer) *handshakes.Observer {
	t.Helper()
	t.Cleanup(o.Close)
	wantHandshakes(t, o, nil)
	return o
}

func wantHandshakes(t *testing.T, o *handshakes.Observer, waiting []string, completed ...string) {
	t.Helper()
	if got := pathsOf(t, o.Completed); !slices.Equal(got, completed) {
		t.Errorf("completed: %q, want %q", got, completed)
	}
	if got := pathsOf(t, o.Waiting); !slices.Equal(got, waiting) {
		t.Errorf("waiting: %q, want %q", got, waiting)
	}
}

func TestHandshakesShowWhichServerRefuses(t *testing.T) {
	l := newLab(t)
	l.servers[0].ServeTCP("[::]:81", "s1")
	l.program(guarded, strings.ReplaceAll(web4, ":80", ":81"))
	o := observeHandshakes(t, l.kernel.Guard.Handshakes())
	connect := func() {
		for range 3 {
			_, _ = l.client.Request("tcp", "", vip4+":81")
		}
	}
	if err := o.Stop(); err != nil {
		t.Fatal(err)
	}
	connect()
	wantHandshakes(t, o, nil)

	first, second := "192.0.2.100:81 via 192.0.2.21", "192.0.2.100:81 via 192.0.2.22"
	connect()
	wantHandshakes(t, o, []string{second}, first)
	l.servers[1].ServeTCP("[::]:81", "s2")
	connect()
	wantHandshakes(t, o, nil, first, second)
}

func TestHandshakesOfADirectorThatIsARealServer(t *testing.T) {
	w := newTwins(t)
	w.program("marked ")
	o := observeHandshakes(t, w.kernels[0].Guard.Handshakes())
	for _, vip := range []string{vip4, vip6} {
		count(t, w.client, "tcp", net.JoinHostPort(vip, "80"), 2)
	}
	wantHandshakes(t, o, nil, "192.0.2.100:80 via 192.0.2.100", "192.0.2.100:80 via 192.0.2.3",
		"[2001:db8::100]:80 via 2001:db8::100", "[2001:db8::100]:80 via 2001:db8::3")
}

func TestHandshakesThroughATunnelAndToAPod(t *testing.T) {
	r := newRemote(t)
	r.forward(t)
	director, node := observeHandshakes(t, open(t, r.director).Guard.Handshakes()), observeHandshakes(t, r.hop.Handshakes())
	for _, address := range families {
		count(t, r.client, "tcp", address, 1)
	}
	wantHandshakes(t, director, nil, "192.0.2.100:80 via 198.51.100.31", "[2001:db8::100]:80 via 2001:db8:2::31")
	pod4, pod6 := podAddresses(2, 5)
	wantHandshakes(t, node, nil, pod4+":8080 via "+pod4, "["+pod6+"]:8080 via "+pod6)
}

// A stateful firewall sees no SYN, because that is in the tunnel. If it rejects the reply, its reset has the client's address.
func TestHandshakesThatAFirewallResetsAreNotComplete(t *testing.T) {
	r := newRemote(t)
	r.forward(t)
	conn := dialNFT(t, r.router)
	table := conn.AddTable(&nftables.Table{Name: "firewall", Family: nftables.TableFamilyINet})
	chain := conn.AddChain(&nftables.Chain{Table: table, Name: "forward", Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter})
	conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Ct{Key: expr.CtKeySTATE, Register: 1}, &expr.Cmp{Register: 1, Data: binaryutil.NativeEndian.PutUint32(expr.CtStateBitINVALID)},
		&expr.Reject{Type: unix.NFT_REJECT_TCP_RST},
	}})
	flush(t, conn)
	o := observeHandshakes(t, open(t, r.director).Guard.Handshakes())
	for family, address := range families {
		// The first packets wait for ARP or NDP, so the limit allows for a second SYN.
		if _, err := r.client.ConnectFrom(2000, "tcp", address, 1500*time.Millisecond); err == nil {
			t.Fatalf("the firewall lets %s replies pass", family)
		}
	}
	if got := pathsOf(t, o.Completed); len(got) > 0 {
		t.Errorf("completed: %q, although no client got a reply", got)
	}
}

func TestHandshakesForgetTheClientsOfAnEarlierProcess(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4)
	observeHandshakes(t, l.kernel.Guard.Handshakes())
	count(t, l.client, "tcp", vip4+":80", 2)
	admitted := &nftables.Set{Table: &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}, Name: "handshake-admitted4"}
	wantClients := func(want int) {
		t.Helper()
		var clients []nftables.SetElement
		err := l.director.Do(func() (err error) {
			clients, err = new(nftables.Conn).GetSetElements(admitted)
			return err
		})
		if err != nil || len(clients) != want {
			t.Fatalf("the kernel remembers %d clients (%v), want %d", len(clients), err, want)
		}
	}
	wantClients(1)

	next := l.kernel.Guard.Handshakes()
	t.Cleanup(next.Close)
	pathsOf(t, next.Completed)
	wantClients(0)

	// The rules ignore a server's new connections for 50 ms after a completed handshake.
	time.Sleep(100 * time.Millisecond)
	count(t, l.client, "tcp", vip4+":80", 2)

	// The same process installs its rules again once a minute, and after an error.
	next.Close()
	pathsOf(t, next.Completed)
	wantClients(1)
}
