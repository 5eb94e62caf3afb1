package inspect

import (
	"context"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/vipcheck"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// oneClient has a half-open connection from a client.
type oneClient struct {
	Kernel
	addr netip.Addr
}

func (k oneClient) Handshakes(_ context.Context, _ netstate.ServiceKey, match func(netip.Addr) bool) (map[netip.Addr]telemetry.Handshakes, error) {
	counts := map[netip.Addr]telemetry.Handshakes{}
	if match(k.addr) {
		counts[netip.MustParseAddr("192.0.2.9")] = telemetry.Handshakes{HalfOpen: 1}
	}
	return counts, nil
}

func newProber() *prober {
	return &prober{
		port:    &telemetry.Port{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}},
		origin:  vipprobe.Prober{Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.21/24")}},
		senders: telemetry.Senders{Directors: []netip.Addr{netip.MustParseAddr("192.0.2.22")}},
	}
}

func TestHandshakesCountClientsButNotDirectors(t *testing.T) {
	for addr, want := range map[string][2]int{"203.0.113.7": {1, 0}, "192.0.2.7": {0, 1}, "192.0.2.22": {}, "fe80::22": {}} {
		routed, onLink, err := newProber().handshakes(t.Context(), oneClient{addr: netip.MustParseAddr(addr)})
		if got := [2]int{len(routed), len(onLink)}; got != want || err != nil {
			t.Errorf("%s counts as routed and on-link %v, %v; want %v", addr, got, err, want)
		}
	}
}

func TestFirewallIsEvaluatedForSendersOfTheFamily(t *testing.T) {
	dropAll := func(_ context.Context, _ netstate.ServiceKey, sources []netip.Addr) (map[netip.Addr]*telemetry.Chain, error) {
		chains := map[netip.Addr]*telemetry.Chain{}
		for _, source := range sources {
			chains[source] = &telemetry.Chain{}
		}
		return chains, nil
	}
	for addr, want := range map[string]int{"203.0.113.7": 2, "2001:db8::7": 1, "": 1} {
		p := newProber()
		p.link = &vipcheck.Link{Firewall: dropAll}
		p.senders.Client, _ = netip.ParseAddr(addr)
		if forUnknown, bySource := p.firewall(t.Context()); forUnknown == nil || len(bySource) != want {
			t.Errorf("with the client %q: got %v and %v, want a chain and %d senders", addr, forUnknown, bySource, want)
		}
	}
}

func TestEjectedHostsAreProbedLast(t *testing.T) {
	got := serversToProbe([]telemetry.Server{
		{Method: "DR", Ejected: true},
		{Method: "NAT", Ejected: true},
		{Method: "DR", Ejected: true, Pod: "web-1"},
		{Method: "DR", Reason: "drained"},
		{Method: "DR", Weight: 1},
	})
	if len(got) != 2 || got[0].Weight != 1 || !got[1].Ejected {
		t.Errorf("got %+v, want the server in service and the ejected host with direct routing", got)
	}
}
