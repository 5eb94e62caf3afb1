package bgproutes

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// selection decides which routes the VIPs get.
type selection struct {
	store      Store
	table      *table
	aggregates aggregates
	// settings are those that all VIPs were classified with.
	settings *bgp.Settings
	// unrouted is true without a session. A director that is cut off loses its servers, but no router sees a flap.
	unrouted bool
	// availability has the VIPs that may be withdrawn, and pending those that wait for a timer.
	availability map[netstate.Key]availability
	pending      map[netstate.Key]struct{}
}

func newSelection(store Store) *selection {
	return &selection{
		store: store, table: newTable(), aggregates: newAggregates(),
		availability: map[netstate.Key]availability{}, pending: map[netstate.Key]struct{}{},
	}
}

// update reclassifies the changed VIPs, or all after a change of the settings.
func (s *selection) update(view *state.View, changed map[netstate.Key]struct{}) {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(s.pending)), maps.Keys(changed))
	if s.settings != view.Pool.BGP {
		s.settings = view.Pool.BGP
		keys = append(keys, s.store.Announceable()...)
		for route := range s.table.classes {
			keys = append(keys, netstate.Key{Addr: route.Addr()})
		}
	}
	for _, key := range keys {
		s.classify(view, key)
	}
}

// classify updates the table for one VIP. A VIP that was adopted from the kernel may be spread, so
// it must not outbid the other directors before its plan is known.
func (s *selection) classify(view *state.View, key netstate.Key) {
	vip := key.Addr
	route := netip.PrefixFrom(vip, vip.BitLen())
	c := class{family: bgp.FamilyOf(vip), group: spread, policy: s.settings.NumberOf(vip)}
	policy := s.settings.Numbered(c.policy)
	desired, planned := s.store.Plan(key)
	wanted := vip.IsValid() && s.store.MayAnnounce(key) && !slices.Contains(view.Pool.Gateways, vip) && !policy.NoBGP && !outOfReach(desired)
	delete(s.pending, key)
	if wanted && policy.Withdraw {
		wanted = s.available(key, desired)
	} else {
		delete(s.availability, key)
	}
	if !wanted {
		s.table.remove(route)
		s.aggregates.set(s.table, vip, aggregate{})
		return
	}
	if planned && !desired.Spreads() {
		c.group = view.GroupOf(vip)
	}
	s.table.set(route, c)
	s.aggregates.set(s.table, vip, aggregate{policy.Aggregate(vip), c.policy})
}

// outOfReach reports whether all real servers of the VIP need a director in another rack.
func outOfReach(d plan.Desired) bool {
	for _, policy := range d.Policies {
		if !policy.OutOfReach {
			return false
		}
	}
	return len(d.Policies) > 0
}

func (s *selection) available(key netstate.Key, desired plan.Desired) bool {
	outcome, _ := s.store.Outcome(key)
	next := s.availability[key].observe(serves(desired, outcome.State), time.Now())
	if s.unrouted {
		next = availability{usable: next.usable, advertised: next.advertised, changedAt: next.changedAt}
	}
	s.availability[key] = next
	if next.pending() {
		s.pending[key] = struct{}{}
	}
	return next.advertised
}

// damped returns the VIPs that are usable but have no route yet.
func (s *selection) damped() map[netip.Addr]bool {
	vips := map[netip.Addr]bool{}
	for key := range s.pending {
		if s.availability[key].usable {
			vips[key.Addr] = true
		}
	}
	return vips
}
