// Package iprange parses and queries the address ranges that DirectorPools and VirtualServers
// contain. Start with Parse.
package iprange

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Range is an inclusive range of addresses of one family. The zero Range is empty.
type Range struct {
	first, last netip.Addr
}

// Parse parses an address ("192.168.11.200"), a range ("192.168.11.200-192.168.11.220") or a
// CIDR ("192.168.11.0/24"). It is strict, because ranges grant access: it rejects zones,
// IPv4-mapped addresses, host bits in a CIDR, reversed ranges and mixed families.
func Parse(s string) (Range, error) {
	if strings.Contains(s, "/") {
		return parsePrefix(s)
	}
	from, to, isRange := strings.Cut(s, "-")
	first, err := ParseAddr(from)
	if err != nil {
		return Range{}, err
	}
	if !isRange {
		return Range{first: first, last: first}, nil
	}
	last, err := ParseAddr(to)
	switch {
	case err != nil:
		return Range{}, err
	case first.BitLen() != last.BitLen():
		return Range{}, fmt.Errorf("range %q mixes IPv4 and IPv6", s)
	case last.Less(first):
		return Range{}, fmt.Errorf("range %q ends before it begins", s)
	}
	return Range{first: first, last: last}, nil
}

func parsePrefix(s string) (Range, error) {
	prefix, err := netip.ParsePrefix(s)
	switch {
	case err != nil:
		return Range{}, fmt.Errorf("range %q: %w", s, err)
	case prefix.Addr().Is4In6():
		return Range{}, fmt.Errorf("range %q is an IPv4-mapped IPv6 network", s)
	case prefix != prefix.Masked():
		return Range{}, fmt.Errorf("range %q has host bits set: did you mean %s?", s, prefix.Masked())
	}
	last := prefix.Addr().AsSlice()
	for bit := prefix.Bits(); bit < len(last)*8; bit++ {
		last[bit/8] |= 0x80 >> (bit % 8)
	}
	end, _ := netip.AddrFromSlice(last)
	return Range{first: prefix.Addr(), last: end}, nil
}

// ParseAddr accepts only the canonical form of an address, so that two spellings cannot bypass
// conflict detection.
func ParseAddr(s string) (netip.Addr, error) {
	addr, err := netip.ParseAddr(s)
	switch {
	case err != nil:
		return netip.Addr{}, fmt.Errorf("%q is not an IP address", s)
	case addr.Zone() != "":
		return netip.Addr{}, fmt.Errorf("address %q has a zone", s)
	case addr.Is4In6():
		return netip.Addr{}, fmt.Errorf("address %q is an IPv4-mapped IPv6 address: write %s", s, addr.Unmap())
	case addr.String() != s:
		return netip.Addr{}, fmt.Errorf("address %q is not in canonical form: write %s", s, addr)
	}
	return addr, nil
}

// Contains reports whether addr is in the range. An address of the other family never is.
func (r Range) Contains(addr netip.Addr) bool {
	return addr.IsValid() && addr.Zone() == "" &&
		addr.BitLen() == r.first.BitLen() &&
		r.first.Compare(addr) <= 0 && addr.Compare(r.last) <= 0
}

// Within returns the intersection with a network, or false if it is empty.
func (r Range) Within(network netip.Prefix) (Range, bool) {
	whole, err := parsePrefix(network.Masked().String())
	if err != nil || r.first.BitLen() != whole.first.BitLen() {
		return Range{}, false
	}
	if r.first.Less(whole.first) {
		r.first = whole.first
	}
	if whole.last.Less(r.last) {
		r.last = whole.last
	}
	return r, !r.last.Less(r.first)
}

// All yields the addresses of the range in order.
func (r Range) All() iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for addr := r.first; addr.IsValid() && yield(addr) && addr != r.last; {
			addr = addr.Next()
		}
	}
}

// Size returns the number of addresses, capped at math.MaxInt32.
func (r Range) Size() int64 {
	if !r.first.IsValid() {
		return 0
	}
	first, last := r.first.As16(), r.last.As16()
	size := binary.BigEndian.Uint64(last[8:]) - binary.BigEndian.Uint64(first[8:])
	if !bytes.Equal(first[:8], last[:8]) || size >= math.MaxInt32 {
		return math.MaxInt32
	}
	return int64(size) + 1
}

// String returns a form that Parse accepts.
func (r Range) String() string {
	if r.first == r.last {
		return r.first.String()
	}
	return r.first.String() + "-" + r.last.String()
}

// Ranges is a set of addresses.
type Ranges []Range

// Contains reports whether addr is in any of the ranges.
func (rs Ranges) Contains(addr netip.Addr) bool {
	return slices.ContainsFunc(rs, func(r Range) bool { return r.Contains(addr) })
}

// Outside returns the sorted complement of the ranges within the IP family of vip.
func (rs Ranges) Outside(vip netip.Addr) Ranges {
	next, last := netip.IPv4Unspecified(), netip.AddrFrom4([4]byte{0xff, 0xff, 0xff, 0xff})
	if vip.Is6() {
		next = netip.IPv6Unspecified()
		last = netip.AddrFrom16([16]byte(slices.Repeat([]byte{0xff}, 16)))
	}
	var outside Ranges
	for _, r := range slices.SortedFunc(slices.Values(rs), func(a, b Range) int { return a.first.Compare(b.first) }) {
		if r.first.BitLen() != next.BitLen() || r.last.Less(next) {
			continue
		}
		if next.Less(r.first) {
			outside = append(outside, Range{first: next, last: r.first.Prev()})
		}
		next = r.last.Next()
		if !next.IsValid() {
			return outside
		}
	}
	return append(outside, Range{first: next, last: last})
}

// ParseAll parses the ranges and skips invalid ones.
func ParseAll(texts []v1alpha1.AddressRange) Ranges {
	ranges := make(Ranges, 0, len(texts))
	for _, text := range texts {
		if r, err := Parse(string(text)); err == nil {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// First returns the lowest address, or the zero Addr for the zero Range.
func (r Range) First() netip.Addr { return r.first }

// Last returns the highest address, or the zero Addr for the zero Range.
func (r Range) Last() netip.Addr { return r.last }

// Single returns the Range that contains only addr.
func Single(addr netip.Addr) Range { return Range{first: addr, last: addr} }
