//go:build kernel

package vipprobe_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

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
		l.probe(false)
		for _, vip := range []string{vip4, vip6} {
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
