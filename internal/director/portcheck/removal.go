package portcheck

import (
	"slices"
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

// pass covers the clients that connected to a VIP before the cutoff, except on the ports in keep.
type pass struct {
	keep   ownedRanges
	cutoff time.Time
}

// maxDuePasses limits a VIP's passes while the kernel cannot be read.
const maxDuePasses = 8

// removal holds the passes of one VIP, in the order of their cutoffs.
type removal struct {
	// due passes have reached their cutoff, so later changes of the plan do not affect them.
	due []pass
	// The last scheduled pass covers the clients that a slow kernel gave to the deleted ranges.
	scheduled []pass
	deleted   ownedRanges
}

// advance makes the passes due that have reached their cutoff. Call it before the other methods.
func (r *removal) advance(now time.Time) {
	for len(r.scheduled) > 0 && !now.Before(r.scheduled[0].cutoff) {
		r.due = append(r.due, r.scheduled[0])
		r.scheduled = r.scheduled[1:]
	}
	if len(r.scheduled) == 0 {
		r.deleted = nil
	}
	for len(r.due) > maxDuePasses {
		// Merged passes remove more clients, which cannot cause a false alarm.
		r.due[1].keep = r.due[1].keep.intersection(r.due[0].keep)
		r.due = slices.Delete(r.due, 0, 1)
	}
}

// oldPlanInKernel reports whether a kernel of the usual speed still has the plan from before the last change.
func (r *removal) oldPlanInKernel() bool { return len(r.scheduled) > 1 }

// schedule replaces the scheduled passes by ones that also cover the change.
func (r *removal) schedule(change portChange, now time.Time) {
	keep := change.keep
	if len(r.scheduled) > 0 {
		keep = keep.intersection(r.scheduled[0].keep)
	}
	r.scheduled = []pass{{keep, now.Add(usualProgrammingTime)}}
	effective := now.Add(change.linger)
	if change.linger > 0 {
		r.scheduled = append(r.scheduled, pass{change.served, effective.Add(usualProgrammingTime)})
	}
	r.scheduled = append(r.scheduled, pass{change.served, effective.Add(slowProgrammingTime)})
	if r.deleted == nil {
		r.deleted = ownedRanges{}
	}
	for ports := range change.deleted {
		// Without the owner, a port that keeps changing owners has one entry.
		r.deleted[ownedRange{first: ports.first, last: ports.last}] = true
	}
}

// portsAdded exempts new ports from the last pass, without delaying it.
// A port that was just deleted loses the clients that it has so far.
func (r *removal) portsAdded(had, has ownedRanges, now time.Time) {
	if len(r.scheduled) == 0 {
		return
	}
	r.scheduled[len(r.scheduled)-1].keep = has
	if has.without(had).overlap(r.deleted) {
		r.due = append(r.due, pass{had, now})
	}
}
