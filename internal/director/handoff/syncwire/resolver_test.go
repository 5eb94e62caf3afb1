package syncwire_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const rangeMark = 7

var (
	resolvedVIP = netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}
	// Port 80 is unmarked, and the marked service has the ports 5000 to 5100.
	plainService = netstate.ServiceKey{Key: resolvedVIP, Protocol: netstate.TCP, Port: 80}
	rangeService = netstate.ServiceKey{Key: resolvedVIP, Protocol: netstate.TCP, Port: 5000, Marked: true}
)

// oneVIP implements syncwire.Services.
type oneVIP netstate.State

func (s oneVIP) State(vip netip.Addr) (netstate.State, bool) {
	return netstate.State(s), vip == resolvedVIP.Addr
}
func (oneVIP) MarkOf(netstate.ServiceKey) uint32 { return rangeMark }
func (oneVIP) MarkedService(mark uint32) (netstate.ServiceKey, bool) {
	return rangeService, mark == rangeMark
}

// resolverWith returns a Resolver for a kernel that has both services, and the server 10.0.0.7 in one of them.
func resolverWith(service netstate.ServiceKey, port uint16, weight uint32, persistence time.Duration) syncwire.Resolver {
	state := netstate.New()
	state.Guard[netstate.GuardKey{VIP: resolvedVIP.Addr, Protocol: netstate.TCP, Port: 5000, EndPort: 5100, Marked: true}] = netstate.Present{}
	for _, key := range []netstate.ServiceKey{plainService, rangeService} {
		state.Services[key] = netstate.Service{Scheduler: "wrr", Persistence: persistence}
	}
	state.Destinations[netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr("10.0.0.7"), Port: port}] = netstate.Destination{Weight: weight}
	return syncwire.NewResolver(oneVIP(state))
}

// An entry whose server seems to be missing is deleted, and one whose server seems to be present is left to hang.
func TestWhichRecordsHaveTheirServer(t *testing.T) {
	web, media := wire.Established(1, "192.0.2.1:80", "10.0.0.7"), wire.Established(1, "192.0.2.1:5050", "10.0.0.7")
	for name, tc := range map[string]struct {
		resolver syncwire.Resolver
		record   syncwire.Record
		want     bool
	}{
		"the same port":                    {resolverWith(plainService, 80, 1, 0), web, true},
		"another port":                     {resolverWith(plainService, 8080, 1, 0), web, false},
		"another port, with persistence":   {resolverWith(plainService, 8080, 1, time.Minute), web, false},
		"a port in a range":                {resolverWith(rangeService, 0, 1, 0), media, true},
		"the template of a range":          {resolverWith(rangeService, 0, 1, time.Minute), wire.Template(media, rangeMark), true},
		"another program's template":       {resolverWith(rangeService, 0, 1, time.Minute), wire.Template(media, 9), false},
		"a mark and another port":          {resolverWith(rangeService, 8080, 1, 0), media, false},
		"the same, with persistence":       {resolverWith(rangeService, 8080, 1, time.Minute), media, true},
		"the same, but for another server": {resolverWith(rangeService, 8080, 1, time.Minute), wire.Established(1, "192.0.2.1:5050", "10.0.0.8"), false},
		"the server of another service":    {resolverWith(plainService, 8080, 1, time.Minute), media, false},
	} {
		if got := tc.resolver.Find(tc.record); got.Present != tc.want {
			t.Errorf("%s: the match is %+v, want Present: %t", name, got, tc.want)
		}
	}
}

func TestOnlyAServerWithWeightInTheSameServiceTakesAFlow(t *testing.T) {
	entry := wire.Established(1, "192.0.2.1:80", "10.0.0.9")
	for name, tc := range map[string]struct {
		resolver syncwire.Resolver
		want     bool
	}{
		"a healthy server":              {resolverWith(plainService, 80, 1, 0), true},
		"a drained server":              {resolverWith(plainService, 80, 0, 0), false},
		"the server of another service": {resolverWith(rangeService, 0, 1, 0), false},
	} {
		match := tc.resolver.Find(entry)
		if has, moved := tc.resolver.HasServer(entry, match), tc.resolver.Eviction(wire.UDP(entry), match)[0]; has != tc.want || moved.Discards() == tc.want {
			t.Errorf("%s: HasServer = %t, and a busy flow moves to %s; want a server: %t", name, has, moved.Server, tc.want)
		}
	}
}
