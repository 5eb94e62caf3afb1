package netdev

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

func linkUpdate(kind uint16, attrs netlink.LinkAttrs) mdnetlink.Message {
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(attrs.Index)
	altNames := nl.NewRtAttr(unix.IFLA_PROP_LIST|unix.NLA_F_NESTED, nil)
	for _, name := range attrs.AltNames {
		altNames.AddRtAttr(unix.IFLA_ALT_IFNAME, nl.ZeroTerminated(name))
	}
	name := nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(attrs.Name))
	return message(kind, header, name, nl.NewRtAttr(unix.IFLA_MASTER, nl.Uint32Attr(uint32(attrs.MasterIndex))), altNames)
}

func addressUpdate(index uint32, addr netip.Addr, flags uint32) mdnetlink.Message {
	header := nl.NewIfAddrmsg(unix.AF_INET)
	header.Index = index
	header.Prefixlen = 32
	address := nl.NewRtAttr(unix.IFA_ADDRESS, addr.AsSlice())
	return message(unix.RTM_NEWADDR, header, address, nl.NewRtAttr(unix.IFA_FLAGS, nl.Uint32Attr(flags)))
}

func message(kind uint16, parts ...nl.NetlinkRequestData) (m mdnetlink.Message) {
	m.Header.Type = mdnetlink.HeaderType(kind)
	for _, part := range parts {
		m.Data = append(m.Data, part.Serialize()...)
	}
	return m
}

// eth0 starts with index 2, in the bond with index 5.
func TestFilterSignalsOnlyRelevantUpdates(t *testing.T) {
	added, deleted := uint16(unix.RTM_NEWLINK), uint16(unix.RTM_DELLINK)
	vip := netip.MustParseAddr("192.0.2.100")
	steps := []struct {
		name   string
		update mdnetlink.Message
		want   time.Duration // delay until the signal
		silent bool
	}{
		{name: "the interface changes", update: linkUpdate(added, netlink.LinkAttrs{Name: "eth0", Index: 2, MasterIndex: 5})},
		{name: "its bond changes", update: linkUpdate(added, netlink.LinkAttrs{Name: "bond0", Index: 5})},
		{name: "another interface is added", update: linkUpdate(added, netlink.LinkAttrs{Name: "veth1", Index: 9, MasterIndex: 6}), silent: true},
		{name: "another interface is deleted", update: linkUpdate(deleted, netlink.LinkAttrs{Name: "veth1", Index: 9}), silent: true},
		{name: "another interface gets a VIP", update: addressUpdate(3, vip.Prev(), 0), silent: true},
		{name: "it gets an address", update: addressUpdate(2, vip.Prev(), 0), want: addressDebounce},
		{name: "it gets a VIP", update: addressUpdate(2, vip, unix.IFA_F_NOPREFIXROUTE), silent: true},
		{name: "another program adds a VIP", update: addressUpdate(2, vip, 0), want: addressDebounce},
		{name: "it gets another /32", update: addressUpdate(2, vip.Next(), 0), want: addressDebounce},
		{name: "it is renamed", update: linkUpdate(added, netlink.LinkAttrs{Name: "old0", Index: 2})},
		{name: "another interface takes its name", update: linkUpdate(added, netlink.LinkAttrs{Name: "eth0", Index: 7})},
		{name: "the new interface gets an address", update: addressUpdate(7, vip.Prev(), 0), want: addressDebounce},
		{name: "the old interface gets an address", update: addressUpdate(2, vip.Prev(), 0), silent: true},
		{name: "it is deleted", update: linkUpdate(deleted, netlink.LinkAttrs{Name: "eth0", Index: 7})},
		{name: "its name becomes an altname", update: linkUpdate(added, netlink.LinkAttrs{Name: "enp1s0", Index: 8, AltNames: []string{"eth0"}})},
	}
	synctest.Test(t, func(t *testing.T) {
		out := wakeup.NewSignal()
		watched := watchedLink{name: "eth0", changed: out, index: 2, master: 5, isVIP: func(addr netip.Addr) bool { return addr == vip }}
		for _, step := range steps {
			began := time.Now()
			watched.handle(step.update)
			select {
			case <-out:
				if took := time.Since(began); step.silent || took != step.want {
					t.Errorf("%s: signaled after %s, want %s, or never: %t", step.name, took, step.want, step.silent)
				}
			case <-time.After(time.Minute):
				if !step.silent {
					t.Errorf("%s: not signaled", step.name)
				}
			}
		}
	})
}

func TestAddressUpdatesAreDebounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := wakeup.NewSignal()
		watched := watchedLink{name: "eth0", changed: out, index: 2}
		signals := 0
		for range 5000 {
			watched.handle(addressUpdate(2, netip.MustParseAddr("192.0.2.1"), 0))
			time.Sleep(100 * time.Microsecond)
			select {
			case <-out:
				signals++
			default:
			}
		}
		// Half a second has passed.
		if signals < 4 || signals > 5 {
			t.Errorf("%d signals, want one in %s", signals, addressDebounce)
		}
	})
}
