package lasthop

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func TestLargeChangeIsSplitWithSmallServicesFirst(t *testing.T) {
	port := func(vip string, port uint16) netstate.ServiceKey {
		return netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: netstate.TCP, Port: port}
	}
	small, large := port("192.0.2.1", 80), backendsOf(1, 1, 1, 1)
	large.Persistence = time.Hour
	want := netstate.LastHop{Services: map[netstate.ServiceKey]netstate.Backends{small: backendsOf(1, 1)}}
	for number := range uint16(1024) {
		want.Services[port("192.0.2.2", number+1)] = large
	}
	var have netstate.LastHop
	for steps := 1; !have.Equal(want); steps++ {
		next := nextStep(have, want)
		size := 0
		for _, backends := range difference(next, have).Services {
			size += sizeOf(backends)
		}
		if _, written := next.Services[small]; !written || size == 0 || size > nft.MaxBatchBytes/4 {
			t.Fatalf("step %d writes %d bytes; the small service is written: %t", steps, size, written)
		}
		have = next
	}
}

func TestSourceRangesCountTowardsTheOrderOfServices(t *testing.T) {
	vip := netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}
	open := netstate.ServiceKey{Key: vip, Protocol: netstate.TCP, Port: 80}
	persistent := backendsOf(1, 1)
	persistent.Persistence = time.Hour
	want := netstate.LastHop{Services: map[netstate.ServiceKey]netstate.Backends{open: persistent}}
	for i := range byte(64) {
		restricted := backendsOf(1)
		for n := range byte(100) {
			client := netip.AddrFrom4([4]byte{198, 18, 100 + n, i})
			restricted.Refused = append(restricted.Refused, netstate.NewClientRange(client, client))
		}
		want.Services[netstate.ServiceKey{Key: vip, Protocol: netstate.TCP, Port: 1000 + uint16(i)}] = restricted
	}
	first := nextStep(netstate.LastHop{}, want)
	if _, written := first.Services[open]; !written || first.Equal(want) {
		t.Errorf("the first step writes %d of %d services; the one without ranges is written: %t", len(first.Services), len(want.Services), written)
	}
}
