package pods

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// vipSet holds the desired VIPs of one namespace, and the former ones until their linger time ends.
type vipSet struct {
	desired   map[netip.Addr]time.Duration // linger times
	lingering map[netip.Addr]time.Time     // expiry times
}

// setDesired replaces the desired VIPs, and reports whether the addresses changed.
func (s *vipSet) setDesired(vips []podstate.VIP, now time.Time) (changed bool) {
	before := s.desired
	s.desired = map[netip.Addr]time.Duration{}
	for _, v := range vips {
		s.desired[v.Addr] = v.Linger
		delete(s.lingering, v.Addr)
		_, was := before[v.Addr]
		changed = changed || !was
	}
	for addr, linger := range before {
		if _, still := s.desired[addr]; !still {
			// Directors keep sending the packets of open connections during the drain, and may learn of the change
			// later than the agent. The pod would drop them without the VIP, so it stays for a while.
			s.lingering[addr] = now.Add(linger)
			changed = true
		}
	}
	return changed
}

// adopt lets the VIPs of a previous process linger, unless they are already in the set.
func (s *vipSet) adopt(vips []netip.Addr, now time.Time) {
	for _, addr := range vips {
		_, desired := s.desired[addr]
		_, lingering := s.lingering[addr]
		if !desired && !lingering {
			s.lingering[addr] = now.Add(AdoptedLinger)
		}
	}
}

// at drops the expired VIPs and returns the rest.
func (s *vipSet) at(now time.Time) realserver.Desired {
	maps.DeleteFunc(s.lingering, func(_ netip.Addr, expiry time.Time) bool { return !now.Before(expiry) })
	state := realserver.Desired{
		VIPs:      slices.SortedFunc(maps.Keys(s.desired), netip.Addr.Compare),
		Lingering: slices.SortedFunc(maps.Keys(s.lingering), netip.Addr.Compare),
	}
	for _, expiry := range s.lingering {
		if state.Until.IsZero() || expiry.Before(state.Until) {
			state.Until = expiry
		}
	}
	return state
}
