package netdev

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func linkUpdate(kind uint16, attrs netlink.LinkAttrs) netlink.LinkUpdate {
	return netlink.LinkUpdate{Header: unix.NlMsghdr{Type: kind}, Link: &netlink.Device{LinkAttrs: attrs}}
}

// eth0 starts with index 2, in the bond with index 5.
func TestFilterSignalsOnlyRelevantUpdates(t *testing.T) {
	added, deleted := uint16(unix.RTM_NEWLINK), uint16(unix.RTM_DELLINK)
	vip := netip.MustParseAddr("192.0.2.100")
	steps := []struct {
		name   string
		update any
		want   time.Duration // delay until the signal
		silent bool
	}{
		{name: "the interface changes", update: linkUpdate(added, netlink.LinkAttrs{Name: "eth0", Index: 2, MasterIndex: 5})},
		{name: "its bond changes", update: linkUpdate(added, netlink.LinkAttrs{Name: "bond0", Index: 5})},
		{name: "another interface is added", update: linkUpdate(added, netlink.LinkAttrs{Name: "veth1", Index: 9, MasterIndex: 6}), silent: true},
		{name: "another interface is deleted", update: linkUpdate(deleted, netlink.LinkAttrs{Name: "veth1", Index: 9}), silent: true},
		{name: "another interface gets a VIP", update: netlink.AddrUpdate{LinkIndex: 3}, silent: true},
		{name: "it gets an address", update: netlink.AddrUpdate{LinkIndex: 2}, want: addressDebounce},
		{name: "it gets a VIP", update: netlink.AddrUpdate{LinkIndex: 2, LinkAddress: *HostNet(vip), Flags: unix.IFA_F_NOPREFIXROUTE}, silent: true},
		{name: "another program adds a VIP", update: netlink.AddrUpdate{LinkIndex: 2, LinkAddress: *HostNet(vip)}, want: addressDebounce},
		{name: "it gets another /32", update: netlink.AddrUpdate{LinkIndex: 2, LinkAddress: *HostNet(vip.Next())}, want: addressDebounce},
		{name: "it is renamed", update: linkUpdate(added, netlink.LinkAttrs{Name: "old0", Index: 2})},
		{name: "another interface takes its name", update: linkUpdate(added, netlink.LinkAttrs{Name: "eth0", Index: 7})},
		{name: "the new interface gets an address", update: netlink.AddrUpdate{LinkIndex: 7}, want: addressDebounce},
		{name: "the old interface gets an address", update: netlink.AddrUpdate{LinkIndex: 2}, silent: true},
		{name: "it is deleted", update: linkUpdate(deleted, netlink.LinkAttrs{Name: "eth0", Index: 7})},
		{name: "its name becomes an altname", update: linkUpdate(added, netlink.LinkAttrs{Name: "enp1s0", Index: 8, AltNames: []string{"eth0"}})},
	}
	synctest.Test(t, func(t *testing.T) {
		links, addrs, out := make(chan netlink.LinkUpdate), make(chan netlink.AddrUpdate), make(chan struct{}, 1)
		watched := watchedLink{name: "eth0", index: 2, master: 5, isVIP: func(addr netip.Addr) bool { return addr == vip }}
		go watched.filter(links, addrs, out)
		defer close(links)
		for _, step := range steps {
			began := time.Now()
			switch update := step.update.(type) {
			case netlink.LinkUpdate:
				links <- update
			case netlink.AddrUpdate:
				addrs <- update
			}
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
		links, addrs, out := make(chan netlink.LinkUpdate), make(chan netlink.AddrUpdate), make(chan struct{}, 1)
		watched := watchedLink{name: "eth0", index: 2}
		go watched.filter(links, addrs, out)
		defer close(links)
		signals := 0
		for range 5000 {
			addrs <- netlink.AddrUpdate{LinkIndex: 2}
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
