//go:build kernel

package reachability_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// counted are services that count: of TCP and of UDP, of both families.
func counted(port uint16) []netstate.ServiceKey {
	var services []netstate.ServiceKey
	for _, vip := range []string{vip4, vip6} {
		for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
			services = append(services, netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: protocol, Port: port})
		}
	}
	return services
}

func (l *lab) counts(services []netstate.ServiceKey) map[netstate.ServiceKey]reachability.Counts {
	l.t.Helper()
	var counts map[netstate.ServiceKey]reachability.Counts
	l.must("reading counters", l.director.Do(func() error {
		var err error
		counts, err = reachability.ReadCounts(l.t.Context(), services)
		return err
	}))
	return counts
}

func TestCountersTellWhatAFirewallDrops(t *testing.T) {
	l := newLab(t, "", 21)
	l.listen(l.server)
	// The guard lets through what is for a service only.
	l.serve(l.kernels[0], "guard UDP 192.0.2.100:80\nguard UDP [2001:db8::100]:80\n")
	services := counted(80)
	none := map[netstate.ServiceKey]reachability.Counts{}
	for _, service := range services {
		none[service] = reachability.Counts{}
	}
	if diff := cmp.Diff(none, l.counts(services)); diff != "" {
		t.Fatalf("at the beginning (-want +got):\n%s", diff)
	}
	ask := func() {
		t.Helper()
		l.probe(false)
		for _, vip := range []string{vip4, vip6} {
			l.datagrams(vip, 3)
		}
	}
	ask()
	before := l.counts(services)
	for service, c := range before {
		if c.Arrived == 0 || c.Taken != c.Arrived || c.Sign(reachability.Counts{}) != reachability.Takes {
			t.Errorf("without a firewall %v counts %+v", service, c)
		}
	}
	l.protect(drops...)
	ask()
	for service, c := range l.counts(services) {
		if c.Sign(before[service]) != reachability.Drops {
			t.Errorf("behind a firewall %v counts %+v, and %+v before", service, c, before[service])
		}
	}
	// Another list, and none of the first any more.
	if got := l.counts(counted(81)); len(got) != len(services) {
		t.Errorf("of other services %v is counted", got)
	}
	if diff := cmp.Diff(none, l.counts(services)); diff != "" {
		t.Errorf("after a while without them (-want +got):\n%s", diff)
	}
}
