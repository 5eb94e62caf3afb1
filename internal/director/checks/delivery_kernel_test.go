//go:build kernel

package checks

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

func TestRemoteProbeFindsTheRules(t *testing.T) {
	network := netlab.NewNetwork(t)
	director := network.Host("192.0.2.1/24", "2001:db8::1/64")
	node := network.Host("192.0.2.2/24", "2001:db8::2/64")
	expect := func(want Delivery) {
		t.Helper()
		for _, address := range []string{"192.0.2.2:7960", "[2001:db8::2]:7960"} {
			if err := director.Refused("tcp", address); err != nil {
				t.Errorf("an ordinary connection to %s: %v", address, err)
			}
			var got Delivery
			err := director.Do(func() error {
				got = ProbeRemoteDelivery(netip.MustParseAddrPort(address))
				return nil
			})
			if err != nil || got != want {
				t.Errorf("ProbeRemoteDelivery(%s) = %d, %v, want %d", address, got, err, want)
			}
		}
	}
	expect(RulesMissing)
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}, Protocol: netstate.TCP, Port: 80}
	hop := &lasthop.LastHop{NetNS: node.FD(), Timeout: time.Minute}
	if err := hop.Set(t.Context(), netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}}); err != nil {
		t.Fatal(err)
	}
	expect(RulesPresent)
}
