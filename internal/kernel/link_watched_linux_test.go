package kernel

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// linkUpdate is what the kernel reports of an interface that is there, or is gone.
func linkUpdate(kind uint16, attrs netlink.LinkAttrs) netlink.LinkUpdate {
	return netlink.LinkUpdate{Header: unix.NlMsghdr{Type: kind}, Link: &netlink.Device{LinkAttrs: attrs}}
}

// TestOnlyWhatConcernsAnInterfaceIsPassedOn goes through the life of eth0, which is
// number 2 and in the bond 5 at first.
func TestOnlyWhatConcernsAnInterfaceIsPassedOn(t *testing.T) {
	there, gone := uint16(unix.RTM_NEWLINK), uint16(unix.RTM_DELLINK)
	vip := netip.MustParseAddr("192.0.2.100")
	steps := []struct {
		name   string
		update any
		want   time.Duration // until it is signalled; 0 is at once
		silent bool
	}{
		{name: "it changes", update: linkUpdate(there, netlink.LinkAttrs{Name: "eth0", Index: 2, MasterIndex: 5})},
		{name: "its bond changes", update: linkUpdate(there, netlink.LinkAttrs{Name: "bond0", Index: 5})},
		{name: "another one comes", update: linkUpdate(there, netlink.LinkAttrs{Name: "veth1", Index: 9, MasterIndex: 6}), silent: true},
		{name: "another one goes", update: linkUpdate(gone, netlink.LinkAttrs{Name: "veth1", Index: 9}), silent: true},
		{name: "a VIP comes to another one", update: netlink.AddrUpdate{LinkIndex: 3}, silent: true},
		{name: "an address comes to it", update: netlink.AddrUpdate{LinkIndex: 2}, want: addressGather},
		{name: "a VIP comes to it", update: netlink.AddrUpdate{LinkIndex: 2, LinkAddress: *hostNet(vip)}, silent: true},
		{name: "another /32 does", update: netlink.AddrUpdate{LinkIndex: 2, LinkAddress: *hostNet(vip.Next())}, want: addressGather},
		{name: "it gets another name", update: linkUpdate(there, netlink.LinkAttrs{Name: "old0", Index: 2})},
		{name: "another one gets its name", update: linkUpdate(there, netlink.LinkAttrs{Name: "eth0", Index: 7})},
		{name: "an address comes to that one", update: netlink.AddrUpdate{LinkIndex: 7}, want: addressGather},
		{name: "an address comes to what it was", update: netlink.AddrUpdate{LinkIndex: 2}, silent: true},
		{name: "it goes", update: linkUpdate(gone, netlink.LinkAttrs{Name: "eth0", Index: 7})},
		{name: "its name is another one's second", update: linkUpdate(there, netlink.LinkAttrs{Name: "enp1s0", Index: 8, AltNames: []string{"eth0"}})},
	}
	synctest.Test(t, func(t *testing.T) {
		links, addrs, out := make(chan netlink.LinkUpdate), make(chan netlink.AddrUpdate), make(chan struct{}, 1)
		watched := watchedLink{name: "eth0", index: 2, master: 5, isVIP: func(addr netip.Addr) bool { return addr == vip }}
		go watched.sift(links, addrs, out)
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
					t.Errorf("%s: signalled after %s, want %s, or never: %t", step.name, took, step.want, step.silent)
				}
			case <-time.After(time.Minute):
				if !step.silent {
					t.Errorf("%s: not signalled", step.name)
				}
			}
		}
	})
}

func TestThousandsOfAddressesAreFewSignals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		links, addrs, out := make(chan netlink.LinkUpdate), make(chan netlink.AddrUpdate), make(chan struct{}, 1)
		watched := watchedLink{name: "eth0", index: 2}
		go watched.sift(links, addrs, out)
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
		// Half a second has gone by.
		if signals < 4 || signals > 5 {
			t.Errorf("%d signals, want one in %s", signals, addressGather)
		}
	})
}
