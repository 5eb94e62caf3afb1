package directornodes

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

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

func TestDirectorsSpreadOverRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := choose(rapid.IntRange(1, 9).Draw(t, "count"))
		c.rackLabel = "rack"
		nodes := make([]corev1.Node, 9)
		for i := range nodes {
			nodes[i] = newNode(fmt.Sprint(i), corev1.ConditionTrue, time.Hour)
			nodes[i].Labels["rack"] = fmt.Sprint(i / 3)
			if rapid.Bool().Draw(t, "chosen") {
				chosen(&nodes[i])
			}
		}
		for range 2 * len(nodes) {
			if label, unlabel := c.next(nodes); label != nil {
				chosen(label)
			} else if unlabel != nil {
				delete(unlabel.Labels, "director")
				clear(unlabel.Annotations)
			}
		}
		counts := make([]int, 3)
		for i := range nodes {
			counts[i/3] += len(nodes[i].Annotations)
		}
		label, unlabel := c.next(nodes)
		if label != unlabel || slices.Max(counts)-slices.Min(counts) > 1 || counts[0]+counts[1]+counts[2] != c.count {
			t.Fatalf("the racks have %v directors, and the next change is %q", counts, nameOf(label)+nameOf(unlabel))
		}
	})
}
