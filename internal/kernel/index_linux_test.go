package kernel

import (
	"context"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// destinationOn returns a destination of a service of 192.0.2.1.
func destinationOn(port uint16, last byte) netstate.DestinationKey {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: port}
	return netstate.DestinationKey{Service: service, Addr: netip.AddrFrom4([4]byte{10, 0, 0, last}), Port: port}
}

func addDestinationOn(port uint16, last byte) netstate.Op {
	return netstate.DestinationChange{Verb: netstate.Add, Entry: destinationOn(port, last), Value: netstate.Destination{Weight: 1}}
}

func TestIndexReturnsIndependentCopies(t *testing.T) {
	var i index
	i.record(addDestinationOn(80, 1))
	key := addDestinationOn(80, 1).Key()
	before := i.get(key)
	i.record(addDestinationOn(80, 2))
	service := destinationOn(80, 1).Service
	if got := before.service(service).destinations; got != 1 {
		t.Errorf("an earlier copy has %d destinations, want 1", got)
	}
	before.services[0].destinations = 7
	if again := i.get(key); again.service(service).destinations != 2 {
		t.Errorf("the index has %+v, want one service with two destinations", again.services)
	}
	for last := range byte(2) {
		i.record(netstate.DestinationChange{Verb: netstate.Del, Entry: destinationOn(80, last+1)})
	}
	i.record(netstate.ServiceChange{Verb: netstate.Del, Entry: service})
	if len(i.keys) != 0 {
		t.Errorf("the index has %v, want no empty key", i.keys)
	}
}

func TestIndexingCostDoesNotGrowWithTheKey(t *testing.T) {
	var i index
	for port := range uint16(20) {
		for last := range byte(250) {
			i.record(addDestinationOn(port+1, last))
		}
	}
	again := addDestinationOn(1, 1)
	if got := testing.AllocsPerRun(100, func() { i.record(again) }); got > 5 {
		t.Errorf("an operation allocates %.0f times beside 5000 entries", got)
	}
}

func TestOperationsDuringAnAuditStayIndexed(t *testing.T) {
	var i index
	op := addDestinationOn(80, 1)
	_, err := i.refresh(func() (map[netstate.Key]*keyIndex, error) {
		i.record(op)
		return map[netstate.Key]*keyIndex{}, nil
	})
	if got := i.get(op.Key()).services; err != nil || len(got) != 1 || len(i.journal) != 0 {
		t.Errorf("refresh() = %v with services %v and journal %v, want one service and no journal", err, got, i.journal)
	}
}

// A service with fewer destinations than expected is read twice, so each needs its own count.
func TestEachServiceIsObservedWithItsOwnDestinationCount(t *testing.T) {
	var i index
	for _, port := range []uint16{80, 443} {
		i.record(netstate.ServiceChange{Verb: netstate.Add, Entry: destinationOn(port, 1).Service})
		i.record(addDestinationOn(port, 1))
	}
	i.record(addDestinationOn(443, 2))
	expected := oneDestinationTable{}
	seen, err := observer{services: expected}.observe(t.Context(), i.get(addDestinationOn(80, 1).Key()))
	if err != nil {
		t.Fatal(err)
	}
	if len(seen.Destinations) != 2 {
		t.Errorf("observed %v, want one destination of each service", seen.Destinations)
	}
	if expected[80] != 1 || expected[443] != 2 {
		t.Errorf("expected destinations by port: %v, want 1 for port 80 and 2 for port 443", expected)
	}
}

// oneDestinationTable has one destination per service, and records the expected counts by port.
type oneDestinationTable map[uint16]int

func (t oneDestinationTable) Observe(_ context.Context, k netstate.ServiceKey, expected int, into netstate.Observation) error {
	t[k.Port] = expected
	into.Destinations[destinationOn(k.Port, 1)] = netstate.Destination{Weight: 1}
	return nil
}
