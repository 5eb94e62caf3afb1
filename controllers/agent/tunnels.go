package agent

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// directorGracePeriod is how long an address stays accepted after it was last seen on a Director. A
// director keeps forwarding while its Director is recreated, and for a minute after it left its pool.
const directorGracePeriod = 2 * time.Minute

// tunnelSenders tracks the source addresses from which the node accepts tunneled packets.
type tunnelSenders struct{ lastSeen map[netip.Addr]time.Time }

// update returns the sorted addresses of current and recent directors. It includes every address of
// a director's node: IPVS sends from the address that the route to this node prefers, which need
// not be on the announcement interface.
func (t *tunnelSenders) update(directors []v1alpha1.Director, now time.Time) []netip.Addr {
	if t.lastSeen == nil {
		t.lastSeen = map[netip.Addr]time.Time{}
	}
	for _, director := range directors {
		for _, text := range []string{director.Status.Address, director.Status.IPv6Address} {
			if addr, err := netip.ParseAddr(text); err == nil && addr.IsGlobalUnicast() {
				t.lastSeen[addr] = now
			}
		}
		for _, text := range director.Status.Addresses {
			if prefix, err := netip.ParsePrefix(text); err == nil {
				t.lastSeen[prefix.Addr()] = now
			}
		}
	}
	maps.DeleteFunc(t.lastSeen, func(_ netip.Addr, seen time.Time) bool { return now.Sub(seen) > directorGracePeriod })
	return slices.SortedFunc(maps.Keys(t.lastSeen), netip.Addr.Compare)
}
