//go:build kernel

package kernel_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"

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

func TestHandshakesForgetTheClientsOfAPort(t *testing.T) {
	w := newTwins(t)
	w.program("marked ")
	o := w.kernels[0].Guard.Handshakes()
	ports := []netip.AddrPort{netip.MustParseAddrPort(vip4 + ":80"), netip.MustParseAddrPort("[" + vip6 + "]:80")}
	forget := func(port netip.AddrPort, want ...netip.AddrPort) {
		t.Helper()
		if err := forgetClients(o, port); err != nil {
			t.Fatal(err)
		}
		if got, err := portsWithClients(o); err != nil || !slices.Equal(got, want) {
			t.Fatalf("without %s, the ports with clients are %v (%v), want %v", port, got, err, want)
		}
	}
	forget(ports[0]) // The sets do not exist yet.
	observeHandshakes(t, o)
	for _, port := range ports {
		count(t, w.client, "tcp", port.String(), 2)
	}
	forget(netip.MustParseAddrPort(vip4+":81"), ports...)
	forget(ports[0], ports[1])
	if err := o.Stop(); err != nil {
		t.Fatal(err)
	}
	forget(ports[1])
}

func TestHandshakesForgetClientsWhileOthersExpire(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4)
	o := observeHandshakes(t, l.kernel.Guard.Handshakes())
	port := netip.MustParseAddrPort(vip4 + ":80")
	var clients []nftables.SetElement
	for i := range 1000 {
		key := append(port.Addr().AsSlice(), 0, 80, 0, 0, 10, 0, byte(i/256), byte(i))
		clients = append(clients, nftables.SetElement{Key: key, Timeout: time.Duration(i+1) * 4 * time.Millisecond})
	}
	clients[0].Timeout = time.Hour
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
	err := l.director.Do(func() error {
		var conn nftables.Conn
		set := &nftables.Set{Table: table, Name: "handshake-admitted4", HasTimeout: true}
		return errors.Join(conn.SetAddElements(set, clients), conn.Flush())
	})
	if err := errors.Join(err, o.ForgetClients(func(netip.AddrPort, time.Time) bool { return true })); err != nil {
		t.Fatalf("%.300s", err)
	}
	if got, err := portsWithClients(o); err != nil || len(got) > 0 {
		t.Errorf("the ports with clients are %v (%v), want none", got, err)
	}
}

func forgetClients(o *handshakes.Observer, port netip.AddrPort) error {
	return o.ForgetClients(func(p netip.AddrPort, connectedAt time.Time) bool {
		return p == port && time.Since(connectedAt).Abs() < 10*time.Minute
	})
}

func portsWithClients(o *handshakes.Observer) (ports []netip.AddrPort, err error) {
	err = o.ForgetClients(func(port netip.AddrPort, _ time.Time) bool {
		ports = append(ports, port)
		return false
	})
	return slices.Compact(ports), err
}
