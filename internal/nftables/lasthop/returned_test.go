package lasthop

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop/flows"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func FuzzParseReturned(f *testing.F) {
	for source, destination := range map[string]string{"10.0.0.1:500": "192.0.2.1:53", "[fd00::1]:500": "[2001:db8::1]:53"} {
		want := flows.Packet{Protocol: netstate.UDP, Source: netip.MustParseAddrPort(source), Destination: netip.MustParseAddrPort(destination)}
		key := append(nft.AddressPort(want.Source.Addr(), 500), nft.ServiceKey(want.Destination.Addr(), netstate.UDP, 53)...)
		if got, ok := parseReturned(key); !ok || got != want {
			f.Errorf("parseReturned = %v, %t, want %v", got, ok, want)
		}
		f.Add(key)
		f.Add(key[1:])
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		if got, ok := parseReturned(key); ok && got.Source.Addr().BitLen() != got.Destination.Addr().BitLen() {
			t.Errorf("a packet of two families is accepted: %v", got)
		}
	})
}
