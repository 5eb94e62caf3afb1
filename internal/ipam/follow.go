package ipam

import (
	"net/netip"
	"slices"
)

// This file decides which held addresses are replaced because they have left the ranges. A move cannot be undone, so
// every rule requires evidence that the address was replaced: a pool, a range or a label that is missing moves nothing.

// followSetting names Allocator.FollowRanges in messages.
const followSetting = "the chart value services.followRanges"

// inAnyRange reports whether a range has an address, for any Service.
func (a Allocator) inAnyRange(addr netip.Addr) bool {
	return slices.ContainsFunc(a.Sources, func(source Source) bool { return source.Contains(addr) })
}

// retired reports whether an address has left all ranges while Services follow them.
func (a Allocator) retired(addr netip.Addr) bool { return a.FollowRanges && !a.inAnyRange(addr) }

// mustLeave reports whether a Service needs a replacement for an address that it holds.
func (a Allocator) mustLeave(s *Service, addr netip.Addr) bool {
	return a.retired(addr) && a.whyStays(s, addr) == ""
}

// whyStays returns why FollowRanges does not move a Service off an address that no range offers to it, or "".
// The holders of an address move together or not at all, and only a sharing key keeps them together.
func (a Allocator) whyStays(s *Service, addr netip.Addr) string {
	if why := a.whyFixed(s, addr); why != "" {
		return why
	}
	for _, h := range a.Claims[addr].Holders {
		if h.Service == s.Service {
			continue
		}
		switch other := a.Request(h.Service); {
		case other == nil: // It is about to release the address.
		case a.whyFixed(other, addr) != "":
			return "another Service on this address cannot move"
		case !s.sharesKey(other):
			return "the Services on this address have no common sharing key"
		}
	}
	return ""
}

// whyFixed is whyStays without regard to the other holders.
func (a Allocator) whyFixed(s *Service, addr netip.Addr) string {
	pool := a.Claims[addr].Pool
	isInvalid := func(source Source) bool { return source.Pool == pool && source.Invalid }
	replaces := func(source Source) bool { return source.Pool == pool && source.offers(s) && source.has(FamilyOf(addr)) }
	switch {
	case s.requests(addr):
		return "the Service requests it"
	case s.Frozen || s.Malformed:
		return "the Service's request is invalid"
	case a.inAnyRange(addr):
		return "it is in a range for other Services"
	// The address may be outside all ranges only because of a typing error, and a move cannot be undone.
	case slices.ContainsFunc(a.Sources, isInvalid):
		return "a range of DirectorPool " + pool + " ends before it begins"
	case !s.pinned(FamilyOf(addr)) && !slices.ContainsFunc(a.Sources, replaces):
		return "DirectorPool " + pool + " offers the Service no range of that family"
	default:
		return ""
	}
}

// retention explains, for an address that no range offers to its holder, what FollowRanges does or would do with it.
func (a Allocator) retention(s *Service, addr netip.Addr) []Problem {
	if allowed, _ := a.allowed(s.Service, addr); allowed {
		return nil
	}
	var problem Problem
	switch why := a.whyStays(s, addr); {
	case why != "":
		problem = problemf(ReasonNoRange, "%s does not apply to %s, because %s", followSetting, addr, why)
	case a.FollowRanges || s.pinned(FamilyOf(addr)):
		problem = problemf(ReasonNoRange, "the Service keeps %s, which is in no range, until it gets another address", addr)
	default:
		problem = problemf(ReasonNoRange, "%s would replace %s", followSetting, addr)
	}
	problem.Severity = Notice
	return []Problem{problem}
}

// retiredFrom returns the retired addresses that a Service holds and has in its status, but no longer publishes.
func (a Allocator) retiredFrom(s *Service, held, published []netip.Addr) []netip.Addr {
	var addrs []netip.Addr
	for _, addr := range s.Current {
		if a.retired(addr) && slices.Contains(held, addr) && !slices.Contains(published, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
