package director

import (
	"errors"
	"maps"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var errBroken = errors.New("broken")

var (
	vip1 = netstate.Key{Addr: netip.MustParseAddr("192.168.11.200")}
	vip2 = netstate.Key{Addr: netip.MustParseAddr("192.168.11.201")}
	rs1  = netip.MustParseAddr("192.168.11.135")
	rs2  = netip.MustParseAddr("192.168.11.138")
	addr = cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{})

	gateway  = netip.MustParseAddr("192.168.11.1")
	stranger = ethernet.MAC{9}
	macOf2   = ethernet.MAC{2, 0, 0, 0, 0, 0x12}
	macOf3   = ethernet.MAC{2, 0, 0, 0, 0, 0x13}
)

func expect(t *testing.T, fake *kerneltest.Fake, want ...netstate.State) {
	t.Helper()
	all := netstate.New()
	for _, s := range want {
		maps.Copy(all.Guard, s.Guard)
		maps.Copy(all.Addresses, s.Addresses)
		maps.Copy(all.Services, s.Services)
		maps.Copy(all.Destinations, s.Destinations)
	}
	if diff := cmp.Diff(all, fake.State(), addr); diff != "" {
		t.Errorf("kernel (-want +got):\n%s", diff)
	}
}
