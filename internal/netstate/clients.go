package netstate

import (
	"net/netip"
	"strings"
)

// ClientRange is an inclusive range of client addresses, such as "10.0.0.0-10.0.0.255". It is a
// string to keep GuardKey small, as few entries use it.
type ClientRange string

// NewClientRange returns the range from first to last.
func NewClientRange(first, last netip.Addr) ClientRange {
	return ClientRange(first.String() + "-" + last.String())
}

// Bounds returns the first and the last address, or false if the range is invalid.
func (c ClientRange) Bounds() (first, last netip.Addr, ok bool) {
	from, to, _ := strings.Cut(string(c), "-")
	first, firstErr := netip.ParseAddr(from)
	last, lastErr := netip.ParseAddr(to)
	return first, last, firstErr == nil && lastErr == nil && NewClientRange(first, last) == c &&
		first.Is4() == last.Is4() && !last.Less(first)
}

// refuses reports whether k is a valid entry that refuses clients.
func (k GuardKey) refuses() bool {
	first, _, ok := k.Refused.Bounds()
	return ok && k.isService() && !k.Marked && first.Is4() == k.VIP.Is4()
}
