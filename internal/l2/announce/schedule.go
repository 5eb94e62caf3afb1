package announce

import (
	"container/heap"
	"net/netip"
	"time"
)

// announceOffsets are the times of a VIP's announcements, relative to the first. The early ones are
// close together because a lost announcement leaves clients with the old MAC address for 19 to 40 s
// (measured with Linux). The late ones cover networks that were not yet forwarding. The probes for a
// missing director also count against a router's limit, and their period depends on the pool's settings.
// The last three intervals grow by half a second each. If a probe exhausts the limit for less than a quarter
// of a second, no period of a second or more then displaces all three announcements.
var announceOffsets = [...]time.Duration{
	0, 50 * time.Millisecond, 150 * time.Millisecond, 400 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 21 * time.Second, 37500 * time.Millisecond, 54500 * time.Millisecond,
}

// burstLength is the number of announcements in the initial burst.
const burstLength = 4

// firstSpread is the index of the first announcement for which the VIPs take turns during the preceding interval, as
// they do for all refreshes. A router that limits ARP or NDP would otherwise drop the same VIPs from every round.
// An earlier start would exhaust such a limit for seconds, at the expense of other hosts.
const firstSpread = 7

// schedule orders VIPs by their next announcement. It is not safe for concurrent use.
type schedule struct {
	refresh time.Duration
	queue   scheduleHeap
	entries map[netip.Addr]*scheduleEntry
	started uint64
}

type scheduleEntry struct {
	vip netip.Addr
	// first and due are the times of the first and the next announcement.
	first, due time.Time
	// step is the index of the next announcement in announceOffsets.
	step int
	// order breaks ties in favor of the VIP that started first.
	order uint64
	// turn is the part of an interval after which a spread announcement is due. It is 1 for a single VIP.
	turn float64
	// index is the position in the heap.
	index int
}

func newSchedule(refresh time.Duration) *schedule {
	return &schedule{refresh: refresh, entries: map[netip.Addr]*scheduleEntry{}}
}

// start begins or restarts a VIP's schedule, with the first announcement due now.
func (s *schedule) start(vip netip.Addr, now time.Time) {
	s.stop(vip)
	s.started++
	e := &scheduleEntry{vip: vip, due: now, order: s.started}
	s.entries[vip] = e
	heap.Push(&s.queue, e)
}

func (s *schedule) stop(vip netip.Addr) {
	if e, ok := s.entries[vip]; ok {
		heap.Remove(&s.queue, e.index)
		delete(s.entries, vip)
	}
}

// next returns the time of the next announcement, or false if the schedule is empty.
func (s *schedule) next() (time.Time, bool) {
	if len(s.queue) == 0 {
		return time.Time{}, false
	}
	return s.queue[0].due, true
}

// nextIsFirst reports whether the next announcement is the first of its VIP.
func (s *schedule) nextIsFirst() bool { return len(s.queue) > 0 && s.queue[0].step == 0 }

// pastBurst reports whether a VIP's initial burst is over. The previous director has stopped
// answering by then.
func (s *schedule) pastBurst(vip netip.Addr) bool {
	e, ok := s.entries[vip]
	return ok && e.step > burstLength
}

// age returns the time since a VIP's first announcement, or 0 before that.
func (s *schedule) age(vip netip.Addr, now time.Time) time.Duration {
	if e, ok := s.entries[vip]; ok && e.step > 0 {
		return now.Sub(e.first)
	}
	return 0
}

// take returns a VIP that is due and advances its schedule. First announcements take precedence,
// and several overdue announcements of a VIP collapse into one.
func (s *schedule) take(now time.Time) (netip.Addr, bool) {
	due, ok := s.next()
	if !ok || due.After(now) {
		return netip.Addr{}, false
	}
	e := s.queue[0]
	if e.step == 0 {
		e.first = now
	}
	if count := uint64(len(s.entries)); e.step < firstSpread {
		e.turn = float64((e.order-1)%count+1) / float64(count)
	}
	for e.due = now; !e.due.After(now); {
		e.step++
		e.due = s.dueAt(e, now)
	}
	heap.Fix(&s.queue, 0)
	return e.vip, true
}

// dueAt returns the time of an entry's current step.
func (s *schedule) dueAt(e *scheduleEntry, now time.Time) time.Time {
	interval := s.refresh
	switch {
	case e.step < firstSpread:
		return e.first.Add(announceOffsets[e.step])
	case e.step < len(announceOffsets):
		interval = announceOffsets[e.step] - announceOffsets[e.step-1]
	case e.step > len(announceOffsets):
		return now.Add(s.refresh)
	}
	return e.first.Add(announceOffsets[e.step-1] + time.Duration(e.turn*float64(interval)))
}

// scheduleHeap implements heap.Interface.
type scheduleHeap []*scheduleEntry

func (q scheduleHeap) Len() int { return len(q) }

func (q scheduleHeap) Less(i, j int) bool {
	a, b := q[i], q[j]
	switch {
	case (a.step == 0) != (b.step == 0):
		return a.step == 0
	case !a.due.Equal(b.due):
		return a.due.Before(b.due)
	default:
		return a.order < b.order
	}
}

func (q scheduleHeap) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *scheduleHeap) Push(x any) {
	e := x.(*scheduleEntry)
	e.index = len(*q)
	*q = append(*q, e)
}

func (q *scheduleHeap) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return e
}
