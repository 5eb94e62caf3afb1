package announce

import (
	"net/netip"
	"testing"
)

func TestVIPTableReportsSocketChanges(t *testing.T) {
	table := newVIPTable()
	for _, step := range []struct {
		name string
		vip  netip.Addr
		to   role
		want bool
	}{
		{"first IPv4 VIP", vip4, standby, true},
		{"second IPv4 VIP", vip4b, active, false},
		{"first IPv6 VIP", vip6, standby, true},
		{"second IPv6 VIP", vip6b, active, true},
		{"role change", vip6, active, false},
		{"drop an IPv6 VIP", vip6, absent, true},
		{"drop an unknown VIP", vip6, absent, false},
		{"drop an IPv4 VIP", vip4b, absent, false},
		{"drop the last IPv4 VIP", vip4, absent, true},
	} {
		if got := table.set(step.vip, step.to); got != step.want {
			t.Errorf("%s: set() = %t, want %t", step.name, got, step.want)
		}
		if table.holds(step.vip) != (step.to != absent) || table.announces(step.vip) != (step.to == active) {
			t.Errorf("%s: holds %t, announces %t", step.name, table.holds(step.vip), table.announces(step.vip))
		}
	}
}
