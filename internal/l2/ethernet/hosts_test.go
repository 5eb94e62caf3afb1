package ethernet

import (
	"net/netip"

	"github.com/google/go-cmp/cmp"
)

// The hosts in the tests: this director, a client and a router.
var (
	ownMAC = MAC{0x02, 0, 0, 0, 0, 0x01}
	client = MAC{0x02, 0, 0, 0, 0, 0x0c}
	router = MAC{0x02, 0, 0, 0, 0, 0xfe}

	vip4         = netip.MustParseAddr("192.0.2.10")
	client4      = netip.MustParseAddr("192.0.2.100")
	vip6         = netip.MustParseAddr("2001:db8::10")
	client6      = netip.MustParseAddr("fe80::c")
	router6      = netip.MustParseAddr("fe80::fe")
	compareAddrs = cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
	compareARP   = cmp.AllowUnexported(ARP{})
	compareNDP   = cmp.AllowUnexported(NDP{})
)
