package announce

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// notNow is a wait that ends when the link or the fence allows to speak.
const notNow = time.Duration(-2)

// nextDue returns the time until the next announcement, 0 if one is due, or
// notNow or forever. Urgent is the first announcement of a VIP: until then its clients
// send to the director before.
func (a *Announcer) nextDue(now time.Time) (wait time.Duration, urgent bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.awake() || !a.ready() {
		return notNow, false
	}
	due, ok := a.timetable.next()
	if !ok {
		return forever, false
	}
	return max(0, due.Sub(now)), a.timetable.urgent()
}

// announceDue announces the VIP that is due, and returns it if that was done. The error is
// ethernet.ErrNoRoom if nothing can be sent for a moment.
func (a *Announcer) announceDue(now time.Time) (vip netip.Addr, done bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.awake() || !a.ready() {
		return vip, false, nil
	}
	first := a.timetable.urgent()
	vip, ok := a.timetable.take(now)
	if !ok {
		return vip, false, nil
	}
	// A frame that the kernel refuses is counted; the schedule is what tries
	// again. One that the fence holds back was never announced, and of many VIPs that
	// move at once the last would wait for the repetitions of all others.
	err = a.sayGratuitous(vip)
	noRoom := errors.Is(err, ethernet.ErrNoRoom)
	if errors.Is(err, ErrStale) || first && noRoom {
		a.timetable.start(vip, now)
	}
	if err == nil && a.timetable.settled(vip) {
		a.lookForOthers(vip)
	}
	if !noRoom {
		return vip, err == nil, nil
	}
	return vip, false, err
}

// lookForOthers asks who has a VIP that is announced. A station that answers for
// it and announces nothing is heard by whoever asks, and by nobody else: its
// answer to us is a Claim. It is not asked without an address of the node's own.
// Needs mu.
func (a *Announcer) lookForOthers(vip netip.Addr) {
	if a.ports[ethernet.FamilyOf(vip)] != nil && a.sourceFor(vip).IsValid() {
		// One that is not sent is counted; there will be another.
		_ = a.ask(vip)
	}
}

// target is a neighbour that is told in person. A zero mac is to be looked up.
type target struct {
	addr netip.Addr
	mac  ethernet.MAC
}

// targets returns whom to tell of an announced VIP: the gateways first, then
// who asked for it.
func (a *Announcer) targets(vip netip.Addr) []target {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.roles.announces(vip) {
		return nil
	}
	var out []target
	told := map[netip.Addr]bool{}
	for _, g := range a.gateways {
		if ethernet.FamilyOf(g) == ethernet.FamilyOf(vip) && g != vip && !told[g] {
			mac, _ := a.askers.get(asker{vip, g})
			out = append(out, target{g, mac})
			told[g] = true
		}
	}
	a.askers.all(func(k asker, mac ethernet.MAC) bool {
		if k.vip == vip && !told[k.addr] {
			out = append(out, target{k.addr, mac})
		}
		return true
	})
	return out
}

// direct tells one neighbour of a VIP, if that is still announced.
func (a *Announcer) direct(vip netip.Addr, to target) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.roles.announces(vip) || !a.ready() || !a.awake() {
		return
	}
	if a.send(vip, ethernet.Directed(a.link.MAC, vip, to.addr, to.mac)) == nil {
		a.stats.Directed++
	}
}

// SetOwn says which addresses the node itself has on the interface, with their
// networks. Others that have a VIP are asked for from one of them, never from a VIP.
func (a *Announcer) SetOwn(own []netip.Prefix) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.own = slices.Clone(own)
}

// ask sends one question for an address. Needs mu.
func (a *Announcer) ask(target netip.Addr) error {
	frame := ethernet.Question(a.link.MAC, a.sourceFor(target), target)
	if err := a.ports[ethernet.FamilyOf(target)].Send(frame); err != nil {
		a.stats.SendErrors++
		return err
	}
	a.stats.Asked++
	return nil
}

// sourceFor returns the node's address to ask for the target from; the zero Addr if
// it has none of that family. Needs mu.
func (a *Announcer) sourceFor(target netip.Addr) netip.Addr {
	own := slices.DeleteFunc(slices.Clone(a.own), func(p netip.Prefix) bool { return a.roles.holds(p.Addr()) })
	return ethernet.SourceFor(target, own)
}
