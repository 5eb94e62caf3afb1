//go:build kernel

package lasthop_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// The source ranges fill the first transaction of a new agent, so the service with session affinity is in a later one.
func TestAffinitySurvivesARestartBesideManySourceRanges(t *testing.T) {
	want := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
	add := func(port uint16, backends netstate.Backends) {
		service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}, Protocol: netstate.TCP, Port: port}
		want.Delivered[service], want.Services[service] = netstate.Present{}, backends
	}
	pods := []netstate.Backend{{Addr: netip.MustParseAddr("10.244.0.5"), Port: 80, Weight: 1}, {Addr: netip.MustParseAddr("10.244.0.6"), Port: 80, Weight: 1}}
	add(80, netstate.Backends{Pods: pods, Persistence: time.Hour})
	for i := range uint16(300) {
		restricted := netstate.Backends{Pods: pods}
		for n := range byte(10) {
			client := netip.AddrFrom4([4]byte{198, 18 + byte(i>>8), byte(i), 100 + 2*n})
			restricted.Refused = append(restricted.Refused, netstate.NewClientRange(client, client))
		}
		add(1000+i, restricted)
	}
	ns := netlab.New(t)
	setAndWait(t, &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}, want)

	conn := &nftables.Conn{NetNS: ns.FD()}
	clients, err := conn.GetSetByName(&nftables.Table{Name: lasthop.TableName, Family: nftables.TableFamilyINet}, "tcp-192.0.2.100-80-10.244.0.5-80")
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.SetAddElements(clients, []nftables.SetElement{{Key: []byte{203, 0, 113, 7}, Timeout: time.Hour}}); err != nil {
		t.Fatal(err)
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}

	setAndWait(t, &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}, want)
	if kept, err := conn.GetSetElements(clients); err != nil || len(kept) != 1 {
		t.Errorf("after the restart, the pod has %d clients, want 1 (error: %v)", len(kept), err)
	}
}
