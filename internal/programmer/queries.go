package programmer

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Outcome returns the result of the key's last reconcile, or false if the key is unknown.
func (s *Store) Outcome(key netstate.Key) (Outcome, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[key]; e != nil {
		return e.outcome, true
	}
	return Outcome{}, false
}

// Announceable returns the planned and adopted keys that have been seen in the kernel. Adopted keys
// are included so that a restarted director keeps announcing.
func (s *Store) Announceable() []netstate.Key { return s.list(isAnnounceable) }

// MayAnnounce reports whether Announceable contains the key.
func (s *Store) MayAnnounce(key netstate.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[key]
	return e != nil && e.announceable()
}

// Keys returns all keys.
func (s *Store) Keys() []netstate.Key {
	keys := s.matching(everything)
	slices.SortFunc(keys, netstate.Key.Compare)
	return keys
}

// Adopted returns the keys that were found in the kernel and have no plan.
func (s *Store) Adopted() []netstate.Key { return s.list(isAdopted) }

// Managed returns the planned and adopted keys.
func (s *Store) Managed() []netstate.Key { return s.list(isManaged) }

// Leaving reports whether any VIP is being withdrawn or any server is draining.
func (s *Store) Leaving() bool { return s.exists(isLeaving) }

// Pending returns the number of new keys that await their first reconcile.
func (s *Store) Pending() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.index.with[isPending].keys)
}

// HasMarked reports whether any planned service uses a firewall mark.
func (s *Store) HasMarked() bool { return s.exists(hasMarked) }

// Spreading returns the planned keys for which plan.Desired.Spreads is true.
func (s *Store) Spreading() []netstate.Key { return s.list(isSpreading) }

// Ejects reports whether any programmed service uses passive failure detection.
func (s *Store) Ejects() bool { return s.exists(hasEjectable) }

// Plan returns the plan of a key, or false if the key has none or is withdrawn.
func (s *Store) Plan(key netstate.Key) (plan.Desired, bool) {
	serial, desired := s.numberedPlan(key)
	return desired, serial != 0
}

// Plans yields the current plans, each with a serial number that changes whenever the plan is set.
// It holds no lock while yielding.
func (s *Store) Plans() iter.Seq2[uint64, plan.Desired] {
	return func(yield func(uint64, plan.Desired) bool) {
		for _, key := range s.list(isPlanned) {
			if serial, desired := s.numberedPlan(key); serial != 0 && !yield(serial, desired) {
				return
			}
		}
	}
}

func (s *Store) numberedPlan(key netstate.Key) (uint64, plan.Desired) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[key]; e != nil && e.phase == planned {
		return e.serial, e.desired
	}
	return 0, plan.Desired{}
}

// QuorumsLost returns the number of planned services that have lost their quorum.
func (s *Store) QuorumsLost() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index.quorumsLost
}

// Counts returns the number of entries in the kernel, and whether it answers ARP and NDP for any VIP.
func (s *Store) Counts() (vips, services, destinations int, answering bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.index.with[hasAddress].keys), s.index.services, s.index.destinations, s.index.any(hasAnswers)
}

// Links returns the Desired.Links of all planned and leaving keys, possibly with duplicates.
func (s *Store) Links() (links []string) {
	s.each(hasLinks, func(_ netstate.Key, e *entry) { links = append(links, e.desired.Links...) })
	return links
}

// DummyUp reports whether any planned or leaving key has Desired.DummyUp.
func (s *Store) DummyUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index.any(needsDummyUp)
}

// Nodes returns the union of the Desired.Nodes of all planned and leaving keys.
func (s *Store) Nodes() map[netip.Addr]netip.Addr {
	nodes := map[netip.Addr]netip.Addr{}
	s.each(hasNodes, func(_ netstate.Key, e *entry) { maps.Copy(nodes, e.desired.Nodes) })
	return nodes
}

// HealthReports returns the state of all planned netstate.Ordered services, for other directors.
func (s *Store) HealthReports() (reports []gossip.HealthReport) {
	s.each(hasReports, func(_ netstate.Key, e *entry) { reports = append(reports, e.reports...) })
	return reports
}

// Failure is the error of a key that could not be programmed.
type Failure struct {
	Key netstate.Key
	Err error
}

// Failures returns the planned keys whose last reconcile failed.
func (s *Store) Failures() (failures []Failure) {
	s.each(isFailing, func(key netstate.Key, e *entry) { failures = append(failures, Failure{key, e.outcome.Err}) })
	return failures
}

// PersistentFailures returns the keys that fail persistently. Only a successful reconcile removes a key from
// the list; a new plan does not.
func (s *Store) PersistentFailures() (refused []Failure) {
	s.each(hasFailureStreak, func(key netstate.Key, e *entry) {
		if e.failures.count >= refusedAfterFailures && time.Since(e.failures.since) >= refusedAfter {
			refused = append(refused, Failure{key, e.failures.err})
		}
	})
	return refused
}

// Schedulers summarizes which services another director could take over by their hash alone.
type Schedulers struct {
	// StatelessTCP and StatelessSCTP mean that a netstate.Stateless service of that protocol
	// exists. OtherTCP means that any other TCP service does.
	StatelessTCP, StatelessSCTP, OtherTCP bool
	// LimitedTCP and LimitedSCTP mean that netstate.State.BlocksSloppyMode is true for some VIP.
	LimitedTCP, LimitedSCTP bool
}

// Schedulers summarizes the services of all planned and leaving keys.
func (s *Store) Schedulers() Schedulers {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Schedulers{
		StatelessTCP:  s.index.any(hasStatelessTCP),
		StatelessSCTP: s.index.any(hasStatelessSCTP),
		OtherTCP:      s.index.any(hasOtherTCP),
		LimitedTCP:    s.index.any(hasLimitedTCP),
		LimitedSCTP:   s.index.any(hasLimitedSCTP),
	}
}

// observed returns the last observed state of every key.
func (s *Store) observed() map[netstate.Key]netstate.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	states := make(map[netstate.Key]netstate.State, len(s.entries))
	for key, e := range s.entries {
		states[key] = e.outcome.State
	}
	return states
}

func everything(netstate.Key, *entry) bool { return true }

// matching scans all entries and returns the matching keys, unsorted.
func (s *Store) matching(match func(netstate.Key, *entry) bool) (keys []netstate.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, e := range s.entries {
		if match(key, e) {
			keys = append(keys, key)
		}
	}
	return keys
}

// each calls visit, with the lock held, for the entries that have the trait.
func (s *Store) each(t trait, visit func(netstate.Key, *entry)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range s.index.with[t].list() {
		visit(key, s.entries[key])
	}
}

func (s *Store) list(t trait) []netstate.Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.index.with[t].list())
}

func (s *Store) exists(t trait) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index.any(t)
}
