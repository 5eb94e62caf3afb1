package state

import (
	"net/netip"
	"testing"
)

func TestUpdatesLeavePublishedViewsUnchanged(t *testing.T) {
	var env Env
	env.Init(Pool{Groups: 2})
	old := env.View()
	env.SetGroup(1, Group{Role: Role{Leader: true}})
	env.Update(func(v *View) { v.Host.Err = nil })
	if old.Groups[1].Leader || old.Host.Err == nil {
		t.Error("an update changed a published View")
	}
	if now := env.View(); !now.Groups[1].Leader || now.Groups[0].Leader || now.Host.Err != nil {
		t.Errorf("the current View lacks an update: %+v", now)
	}
}

// kube-vip and keepalived add their VIPs as host addresses, which the kernel may list first.
func TestSourcePrefersAddressWithNetwork(t *testing.T) {
	for name, tc := range map[string]struct {
		addresses    []string
		want4, want6 string
	}{
		"host addresses first": {[]string{"192.168.1.5/32", "192.168.1.20/24", "fd00::5/128", "fd00::20/64", "fe80::1/64"}, "192.168.1.20", "fd00::20"},
		"host address last":    {[]string{"192.168.1.20/24", "192.168.1.50/32"}, "192.168.1.20", ""},
		"only host addresses":  {[]string{"10.0.0.4/32", "10.0.0.5/32", "fd00::5/128"}, "10.0.0.4", "fd00::5"},
	} {
		var addresses []netip.Prefix
		for _, address := range tc.addresses {
			addresses = append(addresses, netip.MustParsePrefix(address))
		}
		want4, _ := netip.ParseAddr(tc.want4)
		want6, _ := netip.ParseAddr(tc.want6)
		if got4, got6 := Source(addresses, netip.Addr.Is4), Source(addresses, netip.Addr.Is6); got4 != want4 || got6 != want6 {
			t.Errorf("%s: got %s and %s, want %s and %s", name, got4, got6, want4, want6)
		}
	}
}
