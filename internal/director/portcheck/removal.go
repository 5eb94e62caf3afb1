package portcheck

import (
	"maps"
	"time"
)

// Clients connect to a port's old owner until the new plan has reached the kernel.
const (
	usualProgrammingTime = 500 * time.Millisecond
	slowProgrammingTime  = 10 * time.Second
)

// portChange describes a VIP's new plan.
type portChange struct {
	// keep has the ports whose owner is unchanged, and served has all ports of the new plan.
	keep, served ownedRanges
	deleted      ownedRanges
	// linger is how long the old plan stays in the kernel.
	linger time.Duration
}

// removal covers the clients that connected to a VIP before the cutoff, except on the ports in keep. It is immutable.
type removal struct {
	keep   ownedRanges
	cutoff time.Time
	// deleted is set on the last pass. It has the ranges that a slow kernel may still forward to their old owner.
	deleted ownedRanges
	// next, if set, covers the later clients of ports that have no owner.
	next *removal
}

// newRemoval returns the passes for a change. They also cover the earlier removal, which may be nil.
func newRemoval(change portChange, earlier *removal, now time.Time) *removal {
	keep := change.keep
	deleted := ownedRanges{}
	for r := range change.deleted {
		// Without the owner, a port that keeps changing hands has one entry.
		deleted[ownedRange{first: r.first, last: r.last}] = true
	}
	if earlier != nil {
		keep = keep.intersection(earlier.keep)
		maps.Copy(deleted, earlier.lastPass().deleted)
	}
	effective := now.Add(change.linger)
	next := &removal{keep: change.served, cutoff: effective.Add(slowProgrammingTime), deleted: deleted}
	if change.linger > 0 {
		next = &removal{keep: change.served, cutoff: effective.Add(usualProgrammingTime), next: next}
	}
	return &removal{keep: keep, cutoff: now.Add(usualProgrammingTime), next: next}
}

// withPass returns a copy that also covers the clients before the cutoff, except on the ports in keep.
// A first pass that has not run yet is extended instead, so that frequent changes add no passes.
func (r removal) withPass(keep ownedRanges, cutoff time.Time) *removal {
	if r.next == nil {
		return &removal{keep: keep, cutoff: cutoff, next: &r}
	}
	r.keep = r.keep.intersection(keep)
	if r.cutoff.Before(cutoff) {
		r.cutoff = cutoff
	}
	return &r
}

// withServed returns a copy whose last pass keeps the served ports.
func (r removal) withServed(served ownedRanges) *removal {
	if r.next == nil {
		r.keep = served
	} else {
		r.next = r.next.withServed(served)
	}
	return &r
}

func (r *removal) lastPass() *removal {
	for r.next != nil {
		r = r.next
	}
	return r
}
