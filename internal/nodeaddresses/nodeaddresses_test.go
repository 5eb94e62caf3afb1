package nodeaddresses

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func on(link string, prefixes ...string) []Address {
	var all []Address
	for _, prefix := range prefixes {
		all = append(all, Address{Interface: link, Prefix: netip.MustParsePrefix(prefix)})
	}
	return all
}

func TestOwn(t *testing.T) {
	got := Own(slices.Concat(
		on("lo", "127.0.0.1/8", "::1/128", "192.168.11.201/32"),           // a VIP of a real server
		on("dummy-lvs", "192.168.11.200/32", "fd00:11::200/128"),          // VIPs of a director
		on("kube-ipvs0", "10.96.0.1/32"),                                  // a Service
		on("eth0", "192.168.11.31/24", "192.168.11.200/32", "fe80::1/64"), // a lone director
		on("eth1", "10.99.0.31/24", "fd00:11::31/64"),
		on("tailscale0", "100.64.0.7/32"),
		on("eth0.5", "192.168.11.31/24"),
	))
	var want []netip.Prefix
	for _, prefix := range []string{"10.99.0.31/24", "100.64.0.7/32", "192.168.11.31/24", "fd00:11::31/64"} {
		want = append(want, netip.MustParsePrefix(prefix))
	}
	if !slices.Equal(got, want) {
		t.Errorf("Own() = %v, want %v", got, want)
	}
}

func TestOwnPrefersLastingAddressesWithinANetwork(t *testing.T) {
	var all []Address
	var want []netip.Prefix
	for _, a := range []struct {
		prefix string
		rank   netstate.AddressRank
	}{
		{"192.168.11.31/24", netstate.LeasedAddress},
		{"192.168.11.5/24", netstate.TransientAddress},
		{"192.168.11.4/32", netstate.PermanentAddress},
		{"2001:db8::9/64", netstate.LeasedAddress},
		{"2001:db8::1/64", netstate.TransientAddress},
		{"fd00:11::31/64", netstate.PermanentAddress},
		{"fd00:11::2/64", netstate.LeasedAddress},
	} {
		prefix := netip.MustParsePrefix(a.prefix)
		all, want = append(all, Address{Interface: "eth0", Prefix: prefix, Rank: a.rank}), append(want, prefix)
	}
	slices.Reverse(all)
	if got := Own(all); !slices.Equal(got, want) {
		t.Errorf("Own() = %v, want %v", got, want)
	}
}
