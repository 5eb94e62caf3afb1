package handshakes

import (
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func FuzzDecodeElements(f *testing.F) {
	list := nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_ELEMENTS, nil)
	element := list.AddRtAttr(unix.NFTA_LIST_ELEM, nil)
	element.AddRtAttr(unix.NFTA_SET_ELEM_KEY, nil).AddRtAttr(unix.NFTA_DATA_VALUE, []byte{192, 0, 2, 100, 0, 80, 0, 0, 192, 0, 2, 21})
	element.AddRtAttr(unix.NFTA_SET_ELEM_EXPIRATION, nl.BEUint64Attr(750))
	decode := func(data []byte) map[netstate.Path]time.Duration {
		ages := map[netstate.Path]time.Duration{}
		decodeElements(data, nft.IPv4, time.Second, ages)
		return ages
	}
	path := netstate.Path{To: netip.MustParseAddrPort("192.0.2.100:80"), Via: netip.MustParseAddr("192.0.2.21")}
	if got := decode(list.Serialize()); got[path] != 250*time.Millisecond {
		f.Errorf("the seed decodes as %v, want an age of 250ms for %v", got, path)
	}
	f.Add(list.Serialize())
	f.Fuzz(func(t *testing.T, data []byte) {
		for path, age := range decode(data) {
			if !path.To.Addr().Is4() || !path.Via.Is4() || age < 0 || age > time.Second {
				t.Errorf("decoded %v with the age %s", path, age)
			}
		}
	})
}
