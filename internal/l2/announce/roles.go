package announce

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// role is what this director is to a VIP. Of one that is gone it knows nothing.
type role uint8

const (
	gone role = iota
	standby
	active
)

// changesAtOnce is how many changes are made without a look at what arrives: whoever
// asks for the first of many VIPs gets its answer before the last one is there.
const changesAtOnce = 256

// Hold makes this director a standby for VIPs: it is silent about them, reports who
// claims them, remembers the neighbours that ask for them, and is in their multicast
// groups. When it returns, no frame for one of them leaves any more.
func (a *Announcer) Hold(vips ...netip.Addr) { a.set(standby, vips) }

// Advertise announces VIPs, in their order: one that was not announced before at once
// and then on a schedule of its own, for the others nothing changes.
func (a *Announcer) Advertise(vips ...netip.Addr) { a.set(active, vips) }

// Drop forgets VIPs. When it returns, no frame for one of them leaves any more.
func (a *Announcer) Drop(vips ...netip.Addr) { a.set(gone, vips) }

func (a *Announcer) set(to role, vips []netip.Addr) {
	for some := range slices.Chunk(vips, changesAtOnce) {
		a.setSome(to, some)
	}
}

func (a *Announcer) setSome(to role, vips []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, vip := range vips {
		vip, ok := ethernet.Normalize(vip)
		if !ok {
			continue // nobody can be asked for it
		}
		a.hold(vip, to != gone)
		switch announced := a.roles.announces(vip); {
		case to == active && !announced:
			a.roles.announced[vip] = struct{}{}
			a.timetable.start(vip, a.cfg.Now())
		case to != active && announced:
			delete(a.roles.announced, vip)
			a.timetable.stop(vip)
		}
	}
	if to == gone {
		a.askers.removeFunc(func(k asker) bool { return !a.roles.holds(k.vip) })
		a.watch.forget(a.roles.holds)
	}
	a.wake()
}

// hold notes whether there is a VIP, and has sockets and groups follow. Needs mu.
func (a *Announcer) hold(vip netip.Addr, there bool) {
	if there == a.roles.holds(vip) {
		return
	}
	family := ethernet.FamilyOf(vip)
	if there {
		a.roles.held[vip] = struct{}{}
		a.count[family]++
	} else {
		delete(a.roles.held, vip)
		a.count[family]--
	}
	// The socket of a family serves all its VIPs, but each IPv6 address has a group.
	if family == ethernet.IPv6 || a.count[family] == 0 || there && a.count[family] == 1 {
		a.layout++
	}
}
