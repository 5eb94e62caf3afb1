package conditions

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func prefixes(texts ...string) []netip.Prefix {
	var list []netip.Prefix
	for _, text := range texts {
		list = append(list, netip.MustParsePrefix(text))
	}
	return list
}

func TestNodeAddresses(t *testing.T) {
	got := nodeAddresses(prefixes("fd00:11::31/64", "10.0.0.31/16", "10.0.0.31/16", "192.168.11.31/24", "127.0.0.1/8", "::1/128", "fe80::1/64", "192.168.11.5/24"))
	want := []string{"fd00:11::31/64", "10.0.0.31/16", "192.168.11.31/24", "192.168.11.5/24"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("addresses (-want +got):\n%s", diff)
	}
}

// Some programs add hundreds of host addresses to a node.
func TestNodeAddressesDropsHostRoutesFirst(t *testing.T) {
	all := prefixes("192.168.11.31/24", "fd00:11::31/64")
	for i := range 300 {
		all = append(all, netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 32))
	}
	got := nodeAddresses(all)
	if len(got) != 64 || !slices.Contains(got, "192.168.11.31/24") || !slices.Contains(got, "fd00:11::31/64") {
		t.Errorf("%d addresses: %v", len(got), got)
	}
	for i := range 100 {
		all = append(all, netip.MustParsePrefix(fmt.Sprintf("10.2.%d.1/24", i)))
	}
	if got := nodeAddresses(all); len(got) != 64 {
		t.Errorf("%d addresses", len(got))
	}
}

func TestRealServerNodeKeepsAddressesWhileUnknown(t *testing.T) {
	node := nodeOf(v1alpha1.RealServerNodeStatus{Addresses: []string{"192.168.11.31/24"}})
	if got := RealServerNode(NodeOutcome{RealServerNode: node, Now: noon}).Addresses; !slices.Equal(got, node.Status.Addresses) {
		t.Errorf("addresses are %v", got)
	}
	now := prefixes("192.168.11.32/24")
	if got := RealServerNode(NodeOutcome{RealServerNode: node, Now: noon, Addresses: now}).Addresses; !slices.Equal(got, []string{"192.168.11.32/24"}) {
		t.Errorf("addresses are %v", got)
	}
}
