//go:build kernel

package lasthop_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// restrictedPorts returns a service for each count, which refuses that many ranges.
func restrictedPorts(counts []int) netstate.LastHop {
	hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
	for i, count := range counts {
		backends := netstate.Backends{Pods: []netstate.Backend{{Addr: netip.MustParseAddr("10.244.0.5"), Port: 80, Weight: 1}}}
		for n := range count {
			client := netip.AddrFrom4([4]byte{198, 18, byte(n), 1})
			backends.Refused = append(backends.Refused, netstate.NewClientRange(client, client))
		}
		service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}, Protocol: netstate.TCP, Port: uint16(1 + i)}
		hop.Delivered[service], hop.Services[service] = netstate.Present{}, backends
	}
	return hop
}

func TestServicesShareTheirSourceRanges(t *testing.T) {
	ns := netlab.New(t)
	hop, conn := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}, &nftables.Conn{NetNS: ns.FD()}
	setAndWait(t, hop, restrictedPorts([]int{0}))
	for _, step := range []struct {
		ranges []int
		chains int
	}{
		{[]int{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}, 1},
		{[]int{255, 6, 6}, 2},
		{[]int{6, 255}, 2},
		{[]int{6, 0}, 1},
		{[]int{0}, 0},
	} {
		before := ns.Generation()
		setAndWait(t, hop, restrictedPorts(step.ranges))
		transactions := ns.Generation() - before
		all, err := conn.ListChains()
		if err != nil {
			t.Fatal(err)
		}
		chains := 0
		for _, chain := range all {
			if strings.Contains(chain.Name, "clients") {
				chains++
			}
		}
		if chains != step.chains || transactions != 1 {
			t.Errorf("ranges %v: %d chains after %d transactions, want %d after 1", step.ranges, chains, transactions, step.chains)
		}
	}
}
