//go:build kernel

package kernel_test

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// gap is how long the services stay deleted. It is longer than a director takes to notice.
const gap = 300 * time.Millisecond

// flushed is a director whose IPVS table is about to be flushed.
type flushed struct {
	client, director *netlab.NS
	kernel           *kernel.Client
	want             netstate.State
}

// The test deletes all services, as kube-proxy in nftables mode does at startup, and restores them.
func TestOpenConnectionsSurviveAnIPVSFlush(t *testing.T) {
	for name, begin := range map[string]func(*testing.T) flushed{
		"real servers elsewhere": func(t *testing.T) flushed {
			l := newLab(t)
			for _, s := range l.servers {
				s.ServeEcho("[::]:7")
			}
			// This listener is unrelated to the VIP.
			l.director.ServeTCP("[::]:7", "host port")
			return flushed{l.client, l.director, l.kernel, l.program(guarded, echoes)}
		},
		"directors are real servers": func(t *testing.T) flushed {
			w := newTwins(t)
			w.program("marked ")
			return flushed{w.client, w.hosts[0], w.kernels[0], w.state(0, "marked ")}
		},
	} {
		for _, dropped := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, dropped: %t", name, dropped), func(t *testing.T) {
				f := begin(t)
				if !dropped {
					conn := dialNFT(t, f.director)
					table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
					conn.FlushChain(&nftables.Chain{Table: table, Name: "after-ipvs"})
					flush(t, conn)
				}
				f.director.SetSysctl("ipv4/vs/expire_nodest_conn", "0")
				var conns []*netlab.Conn
				for range 4 {
					for _, address := range echoAddresses {
						conn := f.client.Connect("tcp", address)
						conn.Echo("before")
						conns = append(conns, conn)
					}
				}
				reset := f.loseServices(t, conns)
				if dropped && reset > 0 || !dropped && reset == 0 {
					t.Errorf("%d of %d connections are reset", reset, len(conns))
				}
			})
		}
	}
}

// loseServices deletes all services for gap. Meanwhile each connection sends data and a new one is
// opened. It returns the number of connections that were reset.
func (f flushed) loseServices(t *testing.T, conns []*netlab.Conn) int {
	t.Helper()
	if err := rawIPVS(t, f.director).Flush(); err != nil {
		t.Fatal(err)
	}
	answers := make(chan error, len(conns))
	for _, conn := range conns {
		go func() {
			_, err := conn.Try("meanwhile")
			answers <- err
		}()
	}
	begun := make(chan error, 1)
	go func() {
		_, err := f.client.ConnectFrom(0, "tcp", echoAddresses["IPv4"], timeout)
		begun <- err
	}()
	time.Sleep(gap)
	reconcile(t, f.kernel, f.want)
	reset := 0
	for range conns {
		err := <-answers
		if errors.Is(err, syscall.ECONNRESET) {
			reset++
		} else if err != nil {
			t.Errorf("a connection ends: %v", err)
		}
	}
	if err := <-begun; reset == 0 && err != nil {
		t.Errorf("a connection that began while the service was missing: %v", err)
	}
	return reset
}

func TestADatagramIsNotRefusedWhileItsServiceIsMissing(t *testing.T) {
	l := newLab(t)
	for i, s := range l.servers {
		s.ServeUDP(vip4+":53", fmt.Sprintf("s%d", i+1))
	}
	want := l.program(guarded, `
guard 192.0.2.100
guard UDP 192.0.2.100:53
address 192.0.2.100 dev dummy-lvs src 192.0.2.2
service UDP 192.0.2.100:53 rr
destination UDP 192.0.2.100:53 192.0.2.21:53 DR weight 1
destination UDP 192.0.2.100:53 192.0.2.22:53 DR weight 1
`)
	conn := l.client.Connect("udp", vip4+":53")
	conn.Echo("before")
	if err := rawIPVS(t, l.director).Flush(); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.TryFor("meanwhile", gap); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("while the service is missing: %v, want silence", err)
	}
	reconcile(t, l.kernel, want)
	if got, err := conn.Try("after"); err != nil {
		t.Errorf("after the repair: %q, %v", got, err)
	}
}

// A client connects after each operation.
func TestNoClientIsRefusedWhileAServiceIsRestored(t *testing.T) {
	l := newLab(t)
	for _, s := range l.servers {
		s.ServeEcho("[::]:7")
	}
	want := l.program(guarded, echoes)
	if err := rawIPVS(t, l.director).Flush(); err != nil {
		t.Fatal(err)
	}
	for _, address := range echoAddresses {
		key := netstate.Key{Addr: netip.MustParseAddrPort(address).Addr()}
		have, err := l.kernel.Observe(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		for _, op := range have.Diff(want.Of(key)) {
			apply(t, l.kernel, op)
			if _, err := l.client.ConnectFrom(0, "tcp", address, gap); errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("after %s: %v", op, err)
			}
		}
		l.client.Connect("tcp", address).Echo("after")
	}
}
