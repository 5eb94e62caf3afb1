//go:build kernel

package kernel_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestAddressesOfAnotherOwnerAreKept(t *testing.T) {
	for _, text := range []string{vip4 + "/32", vip4 + "/24", vip6 + "/128", vip6 + "/64"} {
		t.Run(text, func(t *testing.T) {
			prefix := netip.MustParsePrefix(text)
			l := newLab(t)
			l.program(guarded, "address "+prefix.Addr().String()+" dev dummy-lvs")
			l.director.Address("eth0", text)
			facts, err := l.kernel.Facts(t.Context())
			if err != nil || !slices.Equal(facts.Foreign, []netip.Prefix{prefix}) {
				t.Errorf("the foreign addresses are %v: %v", facts.Foreign, err)
			}
			// The director is alone for a while.
			for _, verb := range []netstate.Verb{netstate.Add, netstate.Del} {
				change := netstate.AddressChange{Verb: verb, Entry: netstate.AddressKey{Link: "eth0", Addr: prefix.Addr()}}
				if err := l.kernel.ApplyAll(t.Context(), []netstate.Op{change})[0]; err != nil {
					t.Fatal(err)
				}
			}
			if err := l.kernel.Restore(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := l.client.Ping(prefix.Addr().String()); err != nil {
				t.Errorf("the address is gone: %v", err)
			}
		})
	}
}
