package directornodes

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestDirectorsAreChosenBesideTheirRouter(t *testing.T) {
	networks := map[string][]netip.Prefix{"a": {netip.MustParsePrefix("10.0.1.5/24")}, "b": {netip.MustParsePrefix("10.0.2.5/24")}}
	for _, tc := range []struct {
		vip  v1alpha1.AddressRange
		peer v1alpha1.IPAddress
		a, b bool
	}{
		{"203.0.113.1", "10.0.1.1", true, false},
		{"203.0.113.1", "10.9.9.9", true, true},
		{"203.0.113.1", "", true, true},
		{"10.0.2.200", "10.0.1.1", false, true},
	} {
		addresses, anywhere := neededNetworks(&v1alpha1.DirectorPoolSpec{
			Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{tc.vip}}}, BGP: &v1alpha1.BGP{Peers: []v1alpha1.BGPPeer{{Address: tc.peer}}},
		}, networks)
		if a, b := anywhere || overlapsAny(networks["a"][0], addresses), anywhere || overlapsAny(networks["b"][0], addresses); a != tc.a || b != tc.b {
			t.Errorf("%+v: a is eligible = %t, b = %t", tc, a, b)
		}
	}
}
