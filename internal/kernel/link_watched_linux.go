package kernel

import (
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// addressGather is for how long changes of addresses are gathered. Whoever reads
// the state of an interface lists the addresses of all, and there may be thousands.
const addressGather = 100 * time.Millisecond

// watchedLink tells updates that can change the state of an interface from those of
// a node's other interfaces: of dummy-lvs, whose addresses the VIPs are, and of pods.
type watchedLink struct {
	name string
	// index is the interface's, master that of what it is in; 0 if there is none.
	index, master int
	// isVIP tells the addresses that are no part of an interface's state.
	isVIP func(netip.Addr) bool
}

// sift signals to out, which has room for one, that the interface may have changed,
// until one of the others is closed.
func (w *watchedLink) sift(links <-chan netlink.LinkUpdate, addrs <-chan netlink.AddrUpdate, out chan<- struct{}) {
	var gathered <-chan time.Time
	for {
		select {
		case update, open := <-links:
			if !open {
				return
			}
			if !w.concerns(update) {
				continue
			}
		case update, open := <-addrs:
			if !open {
				return
			}
			if gathered == nil && w.readdresses(update) {
				gathered = time.After(addressGather)
			}
			continue
		case <-gathered:
		}
		gathered = nil
		select {
		case out <- struct{}{}:
		default: // one is waiting to be received
		}
	}
}

// readdresses says whether an update is of one of the interface's own addresses.
func (w *watchedLink) readdresses(update netlink.AddrUpdate) bool {
	prefix := prefixOf(netlink.Addr{IPNet: &update.LinkAddress})
	return update.LinkIndex == w.index && (!prefix.IsSingleIP() || !w.isVIP(prefix.Addr()))
}

// concerns says whether an update is of the interface, or of what it is in. One that is
// gone or has another name is still looked at until the next has its name, which costs
// little. An address that comes before the first update of that one is not missed:
// whoever hears of the update reads all addresses.
func (w *watchedLink) concerns(update netlink.LinkUpdate) bool {
	attrs := update.Attrs()
	named := attrs.Name == w.name || slices.Contains(attrs.AltNames, w.name)
	if named && update.Header.Type == unix.RTM_NEWLINK {
		w.follow(attrs)
	}
	return attrs.Index == w.index || attrs.Index == w.master
}

func (w *watchedLink) follow(attrs *netlink.LinkAttrs) {
	w.index, w.master = attrs.Index, attrs.MasterIndex
}
