package election

import (
	"bytes"
	"net/netip"
	"slices"
)

// MaxGroups is the maximum number of groups in a pool.
const MaxGroups = 32

// GroupOf returns a VIP's group, from 0 to groups-1: the sum of the address's bytes modulo groups.
// An IPv4-mapped address counts as IPv4. Directors of all versions must agree, so the formula
// must never change. Unlike a hash, it puts consecutive addresses into different groups.
func GroupOf(vip netip.Addr, groups int) int {
	sum := 0
	for _, b := range vip.Unmap().AsSlice() {
		sum += int(b)
	}
	return sum % max(groups, 1)
}

// Distribution lists the holders of a pool's Leases.
type Distribution struct {
	Pool string
	// Holders is indexed by group. An entry is empty if the Lease is vacant or has not been read.
	Holders []string
}

// Held counts the groups that a node holds.
func (s Distribution) Held(node string) int {
	held := 0
	for _, holder := range s.Holders {
		if holder == node {
			held++
		}
	}
	return held
}

// GroupToRequest returns the group that self should request to balance the pool, if any. To
// minimize moves, only a director with the fewest groups requests, one group at a time, from the
// equally ranked peer with the most. It picks the group for which its own hash is highest. No
// director requests while a group has no holder, because that group may be moving already.
func (s Distribution) GroupToRequest(self Peer, peers []Peer) (group int, ok bool) {
	if slices.Contains(s.Holders, "") {
		return 0, false
	}
	self.Held = s.Held(self.Node)
	fullest := Peer{}
	for _, peer := range peers {
		peer.Held = s.Held(peer.Node)
		switch {
		case !interchangeable(self, peer):
		case peer.Candidate && peer.Held < self.Held:
			return 0, false
		case peer.Held > fullest.Held:
			fullest = peer
		}
	}
	if !improvesBalance(self, fullest) {
		return 0, false
	}
	var best []byte
	for number, holder := range s.Holders {
		hash := rendezvousHash(LeaseName(s.Pool, number), self.Node)
		if holder == fullest.Node && bytes.Compare(hash[:], best) > 0 {
			group = number
			ok = true
			best = hash[:]
		}
	}
	return group, ok
}

// interchangeable reports whether two directors rank equally and have no penalty but exclusion.
func interchangeable(a, b Peer) bool {
	return a.penalty() == b.penalty() && a.penalty() <= penaltyExcluded && a.Priority == b.Priority
}

// improvesBalance reports whether moving a group makes the pool more even. Each such move lowers
// the sum of the squared counts, so the moves end, with counts that differ by at most one.
func improvesBalance(to, from Peer) bool { return interchangeable(to, from) && from.Held >= to.Held+2 }
