package programmer

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

const (
	// LingerTime is how long a withdrawn VIP stays in the kernel. Neighbors keep sending to it for
	// up to about 40 s.
	LingerTime = 60 * time.Second

	// A key counts as refused after this many consecutive failures that span this much time, so
	// that a transient error does not move a group.
	refusedAfterFailures = 4
	refusedAfter         = 3 * time.Second
)

// Outcome is the result of the last reconcile of a key.
type Outcome struct {
	// Programmed means that the kernel has the desired state.
	Programmed bool
	// Err is why it does not. It is nil while a new plan waits for its reconcile.
	Err error
	// ServiceErrors holds the error of each failed service, by unmarked key. If it is not empty, nothing
	// else failed; otherwise Err concerns the whole VIP.
	ServiceErrors map[netstate.ServiceKey]error
	// forwards means that the kernel has at least one usable service.
	forwards bool
	// State is the kernel's state after the reconcile.
	State netstate.State
	// Draining and Ramping hold the start time of each drain and slow start.
	Draining, Ramping map[netstate.DestinationKey]time.Time
	// Deadlines is plan.Memory.Deadlines.
	Deadlines map[netstate.DestinationKey]time.Time
	// QuorumLost and Overruled are the services that lost their quorum or ignore failed checks.
	QuorumLost, Overruled map[netstate.ServiceKey]struct{}
	// Ejected are the servers that passive failure detection keeps at weight 0.
	Ejected ejection.Set
	// Decisions explains the weights of the real servers.
	Decisions plan.Decisions
}

// notProgrammed keeps only the observed state. err is nil if the reconcile is still pending.
func (o Outcome) notProgrammed(err error) Outcome {
	o.Programmed = false
	o.Err = err
	o.ServiceErrors = nil
	o.forwards = false
	return o
}

// differs reports whether the change from old is worth a notification.
func (o Outcome) differs(old Outcome) bool {
	return o.Programmed != old.Programmed || fmt.Sprint(o.Err) != fmt.Sprint(old.Err) || len(o.ServiceErrors) != len(old.ServiceErrors) ||
		!maps.Equal(o.State.Services, old.State.Services) ||
		!maps.Equal(o.State.Destinations, old.State.Destinations) ||
		!maps.Equal(o.State.Addresses, old.State.Addresses) ||
		!maps.Equal(o.Draining, old.Draining) || !maps.Equal(o.Ramping, old.Ramping) ||
		!maps.Equal(o.QuorumLost, old.QuorumLost) || !maps.Equal(o.Overruled, old.Overruled) || !o.Decisions.SameExceptions(old.Decisions)
}

// phase is the lifecycle stage of a key on this director.
type phase int

const (
	adopted phase = iota // found in the kernel; left unchanged until it has a plan
	planned              // maintained according to its plan
	leaving              // no longer announced, but still forwarded for LingerTime
	removed              // being deleted from the kernel
)

// entry is the state of one key.
type entry struct {
	phase   phase
	desired plan.Desired
	// serial identifies desired among all plans of the Store.
	serial uint64
	// confirmed means that desired came from the API server rather than from a checkpoint.
	confirmed bool
	memory    plan.Memory
	resumed   resumedDrains
	outcome   Outcome
	// reports is the outcome's health information for other directors.
	reports []gossip.HealthReport
	// ready means that the key has been programmed at least once, apart from refused services.
	ready bool
	// revision changes with the desired state, so that the result of an older job is not taken for it.
	revision int
	// leftAt is when the phase became leaving.
	leftAt   time.Time
	failures failureStreak
	// notify forces a notification after the next reconcile.
	notify bool
	// indexed is the entry's current contribution to the index.
	indexed summary
}

func (e *entry) newRevision() {
	e.revision++
	e.outcome = e.outcome.notProgrammed(nil)
}

func (e *entry) announceable() bool { return e.ready && (e.phase == planned || e.phase == adopted) }

// failureStreak counts consecutive failed reconciles.
type failureStreak struct {
	count int
	since time.Time
	err   error
}

func (f *failureStreak) observe(err error) {
	if err == nil || isWaiting(err) {
		*f = failureStreak{}
		return
	}
	if f.count == 0 {
		f.since = time.Now()
	}
	f.count++
	f.err = err
}

// Store holds the plan and the last outcome of each VIP. It does no I/O and is safe for concurrent
// use. Only its Worker changes it; the exported methods are queries, and return keys sorted.
type Store struct {
	mu      sync.Mutex
	entries map[netstate.Key]*entry
	index   index
	// serial is the number of the latest plan.
	serial uint64
}

// adopt adds the keys that are not in the store yet, and returns them.
func (s *Store) adopt(keys []netstate.Key) (added []netstate.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		if s.entries[key] == nil {
			s.entries[key] = &entry{phase: adopted}
			s.index.update(key, s.entries[key])
			added = append(added, key)
		}
	}
	return added
}

// setPlan stores a plan. It returns false if an unconfirmed plan would replace a confirmed one.
func (s *Store) setPlan(desired plan.Desired, confirmed bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[desired.Key]
	if e == nil {
		e = &entry{}
		s.entries[desired.Key] = e
	}
	if e.confirmed && !confirmed {
		return false
	}
	// A new revision makes the key count as not programmed until its next reconcile. Many updates leave the
	// kernel's state as it is, and must not cause that.
	if e.phase != planned || e.confirmed != confirmed || !equivalent(e.desired, desired) {
		e.newRevision()
	}
	s.serial++
	e.phase = planned
	e.desired = desired
	e.serial = s.serial
	e.confirmed = confirmed
	s.index.update(desired.Key, e)
	return true
}

// equivalent reports whether two plans give the same kernel state for the same check results.
func equivalent(a, b plan.Desired) bool {
	anyReason := func(string, string) bool { return true }
	samePolicy := func(a, b *plan.Policy) bool { return *a == *b }
	return maps.Equal(a.State.Guard, b.State.Guard) && maps.Equal(a.State.Addresses, b.State.Addresses) &&
		maps.Equal(a.State.Services, b.State.Services) && maps.Equal(a.State.Destinations, b.State.Destinations) &&
		maps.Equal(a.Delivered, b.Delivered) && maps.EqualFunc(a.Policies, b.Policies, samePolicy) && maps.EqualFunc(a.Unready, b.Unready, anyReason)
}

// withdraw moves a key to the leaving phase. It returns false if the key is unknown or already withdrawn.
func (s *Store) withdraw(key netstate.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[key]
	if e == nil || e.phase == leaving || e.phase == removed {
		return false
	}
	e.newRevision()
	e.phase, e.leftAt = leaving, time.Now()
	s.index.update(key, e)
	return true
}

// requestNotification sets entry.notify. It returns false if the key is unknown.
func (s *Store) requestNotification(key netstate.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[key]
	if e != nil {
		e.notify = true
	}
	return e != nil
}

// reset removes all keys and returns them.
func (s *Store) reset() []netstate.Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Collect(maps.Keys(s.entries))
	clear(s.entries)
	s.index = index{}
	return keys
}

// startJobs returns a job with a copy of each key's entry. It skips unknown keys.
func (s *Store) startJobs(keys []netstate.Key, with settings) []*job {
	s.mu.Lock()
	defer s.mu.Unlock()
	jobs := make([]*job, 0, len(keys))
	for _, key := range keys {
		e := s.entries[key]
		if e == nil {
			continue
		}
		if e.phase == leaving && time.Since(e.leftAt) >= LingerTime {
			e.phase = removed
			e.newRevision()
			s.index.update(key, e)
		}
		j := &job{key: key, stored: e, entry: *e, settings: with}
		if with.blocked != nil && !with.unguarded() && e.phase == adopted {
			j.blocked, j.answers = nil, KernelAnswers{} // Observe only.
		}
		e.notify = false
		jobs = append(jobs, j)
	}
	return jobs
}

// finishJob stores a job's outcome. If the plan changed meanwhile, only the observed state is kept;
// the key is already queued again. It returns whether the outcome changed, and whether the Worker
// must send a notification.
func (s *Store) finishJob(j *job, outcome Outcome, reports []gossip.HealthReport, countFailure bool) (differs, notify bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := j.stored
	if s.entries[j.key] != e {
		return false, false
	}
	e.memory = j.entry.memory
	if countFailure {
		e.failures.observe(outcome.Err)
	}
	if e.revision != j.entry.revision {
		outcome = outcome.notProgrammed(nil)
	}
	differs = outcome.differs(e.outcome)
	// The kernel's state usually equals the plan, and one copy of each map saves memory with thousands of VIPs.
	outcome.State = outcome.State.ShareMaps(e.desired.State)
	e.outcome, e.reports = outcome, reports
	// A reconcile that fails halfway has removed no destination without its replacement, so the kernel normally still
	// forwards. A VIP that has worked therefore stays announceable, unless it was removed because the guard cannot protect it.
	unprotected := j.withheld.withdraws(outcome.State) || j.unguarded()
	hasWorked := e.ready || outcome.forwards
	e.ready = hasWorked && !unprotected
	if e.phase == removed && outcome.Programmed {
		delete(s.entries, j.key)
		s.index.replace(j.key, e, summary{})
		return differs, true
	}
	s.index.update(j.key, e)
	return differs, differs || j.entry.notify
}
