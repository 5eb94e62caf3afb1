package bgp

import (
	"net/netip"
	"slices"
)

// Range is the policy for some VIPs. The JSON keys are part of the checkpoint format.
type Range struct {
	// Spans are pairs of a first and a last address.
	Spans      [][2]netip.Addr `json:"spans"`
	NoL2       bool            `json:"noL2,omitempty"`
	NoBGP      bool            `json:"noBGP,omitempty"`
	Withdraw   bool            `json:"withdraw,omitempty"`
	Hosts      Export          `json:"hosts,omitzero"`
	Aggregates Export          `json:"aggregates,omitzero"`
	// Length4 and Length6 are the prefix lengths of the aggregates, or 0.
	Length4 int `json:"length4,omitempty"`
	Length6 int `json:"length6,omitempty"`
}

// Export holds what a Range changes in its routes. The zero value changes nothing.
type Export struct {
	Peers           []string    `json:"peers,omitempty"`
	Communities     []Community `json:"communities,omitempty"`
	LocalPreference uint32      `json:"localPreference,omitempty"`
}

// Reaches reports whether a peer receives the routes.
func (e *Export) Reaches(peer string) bool {
	return len(e.Peers) == 0 || slices.Contains(e.Peers, peer)
}

// Aggregate returns the aggregate that covers a VIP, or the zero Prefix.
func (r *Range) Aggregate(vip netip.Addr) netip.Prefix {
	length := r.Length6
	if vip.Is4() {
		length = r.Length4
	}
	if length == 0 {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(vip, length).Masked()
}

// NumberOf returns the position of a VIP's range, counted from 1, or 0 if it has none. s may be nil.
func (s *Settings) NumberOf(vip netip.Addr) int {
	contains := func(span [2]netip.Addr) bool { return !vip.Less(span[0]) && !span[1].Less(vip) }
	for i := 0; s != nil && i < len(s.Ranges); i++ {
		if slices.ContainsFunc(s.Ranges[i].Spans, contains) {
			return i + 1
		}
	}
	return 0
}

// Numbered returns the policy for a result of NumberOf.
func (s *Settings) Numbered(number int) *Range {
	if number == 0 {
		return &Range{NoBGP: s == nil, Withdraw: s != nil && s.Withdraw}
	}
	return &s.Ranges[number-1]
}

// RangeOf returns the policy for a VIP. s may be nil.
func (s *Settings) RangeOf(vip netip.Addr) *Range { return s.Numbered(s.NumberOf(vip)) }

// HasRacks reports whether directors may be on several L2 networks. s may be nil.
func (s *Settings) HasRacks() bool { return s != nil && s.Racks }

// RestrictsL2 reports whether some VIPs must not be announced by ARP and NDP. s may be nil.
func (s *Settings) RestrictsL2() bool {
	return s != nil && slices.ContainsFunc(s.Ranges, func(r Range) bool { return r.NoL2 })
}
