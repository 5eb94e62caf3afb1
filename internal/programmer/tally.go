package programmer

import (
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// trait is something that sessions ask about all entries.
type trait int

const (
	isAdopted trait = iota
	isPlanned
	// isServed is either of the two.
	isServed
	isAnnounceable
	// isNew entries were never in the kernel; isPending ones wait for their first pass too.
	isNew
	isPending
	isFailing
	isRefused
	// isLeaving is said of a key on its way out, and of one with a server that drains.
	isLeaving
	hasAddress
	hasAnswers
	hasMarked
	hasVerdicts
	hasLinks
	hasNodes
	hasStatelessTCP
	hasStatelessSCTP
	hasOtherTCP
	traits // how many there are
)

// summary is what an entry adds to the tally. The zero summary adds nothing.
type summary struct {
	has                                 [traits]bool
	services, destinations, quorumsLost int
}

// summarize costs what one key costs.
func (e *entry) summarize() summary {
	s := summary{services: len(e.outcome.State.Services), destinations: len(e.outcome.State.Destinations)}
	s.has[isAdopted] = e.phase == adopted
	s.has[isServed] = e.phase == adopted || e.phase == served
	s.has[isAnnounceable] = e.announceable()
	s.has[isLeaving] = e.phase == leaving || len(e.memory.Draining) > 0
	for address := range e.outcome.State.Addresses {
		s.has[hasAddress] = true
		s.has[hasAnswers] = s.has[hasAnswers] || address.Link != netstate.DummyLink
	}
	// Neighbours go on sending to a key that is leaving.
	if e.phase == served || e.phase == leaving {
		var used Schedulers
		used.include(e.desired.State.Services)
		s.has[hasStatelessTCP], s.has[hasStatelessSCTP], s.has[hasOtherTCP] = used.StatelessTCP, used.StatelessSCTP, used.OtherTCP
		s.has[hasLinks], s.has[hasNodes] = len(e.desired.Links) > 0, len(e.desired.Nodes) > 0
	}
	if e.phase != served {
		return s
	}
	s.has[isPlanned], s.quorumsLost = true, len(e.outcome.QuorumLost)
	s.has[isNew] = !e.ready
	s.has[isPending] = !e.ready && e.outcome.Err == nil && !e.outcome.Programmed
	s.has[isFailing], s.has[isRefused] = e.outcome.Err != nil, e.refusals.passes > 0
	s.has[hasVerdicts] = len(e.verdicts) > 0
	for service := range e.desired.State.Services {
		s.has[hasMarked] = s.has[hasMarked] || service.Marked
	}
	return s
}

// tally answers questions about all entries. Sessions ask after every change, so a change
// updates it for its own key and for no other. The worker's mu guards it.
type tally struct {
	with                                [traits]keySet
	services, destinations, quorumsLost int
}

// update takes note of an entry as it is now. Whoever changes an entry calls it.
func (t *tally) update(key netstate.Key, e *entry) { t.replace(key, e, e.summarize()) }

// remove takes note that an entry is gone.
func (t *tally) remove(key netstate.Key, e *entry) { t.replace(key, e, summary{}) }

func (t *tally) replace(key netstate.Key, e *entry, now summary) {
	for i, has := range now.has {
		if has != e.tallied.has[i] {
			t.with[i].set(key, has)
		}
	}
	t.services += now.services - e.tallied.services
	t.destinations += now.destinations - e.tallied.destinations
	t.quorumsLost += now.quorumsLost - e.tallied.quorumsLost
	e.tallied = now
}

// any says whether an entry has the trait.
func (t *tally) any(of trait) bool { return len(t.with[of].keys) > 0 }

// keySet is a set of keys that is sorted once after it has changed.
type keySet struct {
	keys   map[netstate.Key]struct{}
	sorted []netstate.Key
}

func (s *keySet) set(key netstate.Key, member bool) {
	s.sorted = nil
	switch {
	case !member:
		delete(s.keys, key)
	case s.keys == nil:
		s.keys = map[netstate.Key]struct{}{key: {}}
	default:
		s.keys[key] = struct{}{}
	}
}

// list returns the keys in order. Callers share the list and must not change it.
func (s *keySet) list() []netstate.Key {
	if s.sorted == nil {
		s.sorted = slices.SortedFunc(maps.Keys(s.keys), netstate.Key.Compare)
	}
	return s.sorted
}
