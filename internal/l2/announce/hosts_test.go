package announce

import (
	"net/netip"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// The hosts in the tests: this director, a peer, a client and a router.
var (
	ownMAC = ethernet.MAC{0x02, 0, 0, 0, 0, 0x01}
	peer   = ethernet.MAC{0x02, 0, 0, 0, 0, 0x02}
	client = ethernet.MAC{0x02, 0, 0, 0, 0, 0x0c}
	router = ethernet.MAC{0x02, 0, 0, 0, 0, 0xfe}

	vip4, vip4b  = netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.11")
	client4      = netip.MustParseAddr("192.0.2.100")
	router4      = netip.MustParseAddr("192.0.2.1")
	vip6, vip6b  = netip.MustParseAddr("2001:db8::10"), netip.MustParseAddr("2001:db8::11")
	client6      = netip.MustParseAddr("fe80::c")
	router6      = netip.MustParseAddr("fe80::fe")
	unspecified4 = netip.IPv4Unspecified()
	compareAddrs = cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
)
