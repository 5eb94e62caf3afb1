//go:build kernel

package kernel_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	oneService = `
guard 192.0.2.100
guard TCP 192.0.2.100:80
guard marked TCP 192.0.2.100:80
guard marked UDP 192.0.2.100:53 for TCP 80
address 192.0.2.100 dev dummy-lvs src 192.0.2.2
service marked TCP 192.0.2.100:80 rr persistence 300
destination marked TCP 192.0.2.100:80 192.0.2.21:80 DR weight 1
destination marked TCP 192.0.2.100:80 192.0.2.22:80 DR weight 1
`
	extraPort = "guard marked TCP 192.0.2.100:443 for TCP 80\n"
)

func TestAMarkedServiceTakesAnySetOfPorts(t *testing.T) {
	l := newLab(t)
	for i, s := range l.servers {
		s.ServeTCP("[::]:443", fmt.Sprintf("s%d", i+1))
		s.ServeUDP(vip4+":53", fmt.Sprintf("s%d", i+1))
	}
	if err := l.kernel.Guard.SetDirectors(t.Context(), []net.HardwareAddr{}); err != nil {
		t.Fatal(err)
	}
	want := l.program(guarded, oneService+extraPort)
	wantComplete := func(k *kernel.Client, when string) {
		t.Helper()
		have, err := k.Observe(t.Context(), netstate.Key{Addr: netip.MustParseAddr(vip4)})
		if ops := have.Diff(want); err != nil || len(ops) > 0 {
			t.Errorf("%s: remaining operations %v (%v)", when, ops, err)
		}
		first, err := l.client.Request("tcp", "", vip4+":80")
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		for network, port := range map[string]string{"tcp": ":443", "udp": ":53"} {
			if got, err := l.client.Request(network, "", vip4+port); got != first {
				t.Errorf("%s: %q answers on %s (%v), want %q as on port 80", when, got, port, err, first)
			}
		}
	}
	wantComplete(l.kernel, "at first")
	wantComplete(open(t, l.director), "after a restart")
	conn := dialNFT(t, l.director)
	conn.FlushRuleset()
	flush(t, conn)
	prepare(t, l.kernel, guarded)
	wantComplete(l.kernel, "after the ruleset was flushed")

	l.program(guarded, oneService)
	if err := l.client.Refused("tcp", vip4+":443"); err != nil {
		t.Error(err)
	}
}
