//go:build kernel

package vipprobe_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// counted returns a TCP and a UDP service for each family.
func counted(port uint16) []netstate.ServiceKey {
	var services []netstate.ServiceKey
	for _, vip := range []string{vip4, vip6} {
		for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
			services = append(services, netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: protocol, Port: port})
		}
	}
	return services
}

func (l *lab) counts(services []netstate.ServiceKey) map[netstate.ServiceKey]vipprobe.Counts {
	l.t.Helper()
	var counts map[netstate.ServiceKey]vipprobe.Counts
	l.must("reading counters", l.director.Do(func() error {
		var err error
		counts, err = vipprobe.ReadCounts(l.t.Context(), services)
		return err
	}))
	return counts
}

// connections sends SYNs from the client to port 80 of a VIP, whether or not they are answered.
func (l *lab) connections(vip string, number int) {
	l.t.Helper()
	dialer := net.Dialer{Timeout: 500 * time.Millisecond}
	l.must("connecting", l.client.Do(func() error {
		for range number {
			if conn, err := dialer.DialContext(l.t.Context(), "tcp", net.JoinHostPort(vip, "80")); err == nil {
				_ = conn.Close()
			}
		}
		return nil
	}))
}

func TestCountersIgnoreProbes(t *testing.T) {
	lan := netlab.NewNetwork(t)
	l := &lab{
		t: t, director: lan.Host(vip4+"/24", vip6+"/64"),
		prober: lan.Host("192.0.2.3/24", "2001:db8::3/64"), client: lan.Host("192.0.2.10/24", "2001:db8::10/64"),
	}
	l.counts(counted(80))
	l.probe(false)
	for _, vip := range []string{vip4, vip6} {
		l.client.Neighbor("eth0", vip, l.director.MAC("eth0"))
		l.connections(vip, 1)
		l.datagrams(vip, 1)
	}
	for service, got := range l.counts(counted(80)) {
		if got != (vipprobe.Counts{Arrived: 1, Accepted: 1}) {
			t.Errorf("%v counts %+v, want only the client's packet", service, got)
		}
	}
}

func TestCountersDetectFirewallDrops(t *testing.T) {
	l := newLab(t, "", 21)
	l.listen(l.server)
	// The guard accepts only packets for services.
	l.program(l.kernels[0], "guard UDP 192.0.2.100:80\nguard UDP [2001:db8::100]:80\n")
	services := counted(80)
	none := map[netstate.ServiceKey]vipprobe.Counts{}
	for _, service := range services {
		none[service] = vipprobe.Counts{}
	}
	if diff := cmp.Diff(none, l.counts(services)); diff != "" {
		t.Fatalf("initial counts (-want +got):\n%s", diff)
	}
	sendTraffic := func() {
		t.Helper()
		for _, vip := range []string{vip4, vip6} {
			l.connections(vip, 3)
			l.datagrams(vip, 3)
		}
	}
	sendTraffic()
	before := l.counts(services)
	for service, c := range before {
		if c.Arrived == 0 || c.Accepted != c.Arrived || c.Observation(vipprobe.Counts{}) != vipprobe.Accepting {
			t.Errorf("without a firewall %v counts %+v", service, c)
		}
	}
	l.addFirewall(drops...)
	sendTraffic()
	for service, c := range l.counts(services) {
		if c.Observation(before[service]) != vipprobe.Dropping {
			t.Errorf("behind a firewall %v counts %+v, and %+v before", service, c, before[service])
		}
	}
	// Services that a call omits lose their counters.
	if got := l.counts(counted(81)); len(got) != len(services) {
		t.Errorf("counts for another port: %v", got)
	}
	if diff := cmp.Diff(none, l.counts(services)); diff != "" {
		t.Errorf("counts after adding the services again (-want +got):\n%s", diff)
	}
}
