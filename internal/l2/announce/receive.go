package announce

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// setPort implements portUser. A new socket restarts the announcements of its family, because
// earlier ones may not have been sent.
func (a *Announcer) setPort(family ethernet.Family, port ethernet.Port) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if port == nil {
		delete(a.link.ports, family)
		return
	}
	a.link.ports[family] = port
	a.restartSchedules(slices.DeleteFunc(a.vips.advertised(), func(vip netip.Addr) bool { return ethernet.FamilyOf(vip) != family }))
}

// receive implements portUser.
func (a *Announcer) receive(family ethernet.Family, port ethernet.Port, buf []byte) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fresh := a.link.checkFence(a.handleStaleFrame)
	n, ok, err := port.Receive(buf)
	if err != nil || !ok {
		return false, err
	}
	if !fresh {
		a.handleStaleFrame(family, buf[:n])
	} else if r := a.observe(family, buf[:n]); r.reply != nil {
		switch err := a.link.send(r.replyFor, r.reply); {
		case err == nil:
			a.stats.Answered++
		case errors.Is(err, ErrStale):
			a.stats.StaleDrops++
		}
	}
	return true, nil
}

// handleStaleFrame handles a frame that arrived during a stall: it may still reveal a conflict or a
// neighbor, but must not be answered. The caller holds mu.
func (a *Announcer) handleStaleFrame(family ethernet.Family, frame []byte) {
	if a.observe(family, frame).reply != nil {
		a.stats.StaleDrops++
	}
}

// observe records the claim and the requester of a frame, and returns the reaction to it. The caller
// holds mu.
func (a *Announcer) observe(family ethernet.Family, frame []byte) reaction {
	r, err := a.vips.react(family, frame, a.link.state.MAC)
	if err != nil {
		a.stats.Malformed++
	}
	if r.claimed.IsValid() {
		a.conflicts.report(Claim{VIP: r.claimed, MAC: r.claimant, Interface: a.cfg.Interface, When: a.cfg.Now(), Kind: r.kind})
	}
	if r.requester.vip.IsValid() {
		a.neighbors.record(r.requester, r.requesterMAC)
	}
	return r
}
