package programmer

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Outcome returns how the last pass over the key ended; false if the key is
// unknown.
func (w *Worker) Outcome(key netstate.Key) (Outcome, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entries[key]
	if e == nil {
		return Outcome{}, false
	}
	return e.outcome, true
}

// Announceable lists, in order, the keys that may be announced: they are
// served (or adopted, which is how a restarted director goes on) and were seen
// in the kernel.
func (w *Worker) Announceable() []netstate.Key { return w.list(isAnnounceable) }

// MayAnnounce says whether a key is one of the Announceable.
func (w *Worker) MayAnnounce(key netstate.Key) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entries[key]
	return e != nil && e.announceable()
}

func (e *entry) announceable() bool { return e.ready && (e.phase == served || e.phase == adopted) }

// Unready lists, in order, the keys whose plan waits for its first pass, or for
// the worker to be let work. One that the kernel refuses is none of them: it
// must not keep the others from being served.
func (w *Worker) Unready() []netstate.Key {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.tally.with[w.unready()].list())
}

// AnyUnready says whether Unready would list a key.
func (w *Worker) AnyUnready() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tally.any(w.unready())
}

// unready is the trait of the Unready. mu is held.
func (w *Worker) unready() trait {
	if w.blocked != nil {
		return isNew
	}
	return isPending
}

// Keys lists, in order, all keys that the worker knows.
func (w *Worker) Keys() []netstate.Key { return w.keys(func(*entry) bool { return true }) }

// Adopted lists, in order, the keys that were found in the kernel and never planned.
func (w *Worker) Adopted() []netstate.Key { return w.list(isAdopted) }

// Served lists, in order, the keys that are not on their way out.
func (w *Worker) Served() []netstate.Key { return w.list(isServed) }

// Plans yields, in order of their keys, what is wanted of each served key, with a number that
// no other plan of this worker has had. It holds no lock while the caller works.
func (w *Worker) Plans() iter.Seq2[uint64, plan.Desired] {
	return func(yield func(uint64, plan.Desired) bool) {
		for _, key := range w.list(isPlanned) {
			if serial, desired := w.numberedPlan(key); serial != 0 && !yield(serial, desired) {
				return
			}
		}
	}
}

// QuorumsLost counts the services of served keys for which too few real servers
// are up.
func (w *Worker) QuorumsLost() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tally.quorumsLost
}

// Links lists the interfaces, other than the announcement interface, by which
// real servers are reached, some perhaps more than once. Those of keys that are
// leaving count too, since neighbours go on sending.
func (w *Worker) Links() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var links []string
	for key := range w.tally.with[hasLinks].keys {
		links = append(links, w.entries[key].desired.Links...)
	}
	return links
}

// Nodes returns the addresses of nodes that real servers are reached through, by those that
// stand for them in the kernel. Those of keys that are leaving count too, since neighbours go
// on sending.
func (w *Worker) Nodes() map[netip.Addr]netip.Addr {
	w.mu.Lock()
	defer w.mu.Unlock()
	nodes := map[netip.Addr]netip.Addr{}
	for key := range w.tally.with[hasNodes].keys {
		maps.Copy(nodes, w.entries[key].desired.Nodes)
	}
	return nodes
}

// Plan returns what is wanted of a key that is served; false if it is not.
func (w *Worker) Plan(key netstate.Key) (plan.Desired, bool) {
	serial, desired := w.numberedPlan(key)
	return desired, serial != 0
}

// numberedPlan returns the number 0 for a key that is not served.
func (w *Worker) numberedPlan(key netstate.Key) (uint64, plan.Desired) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entries[key]
	if e == nil || e.phase != served {
		return 0, plan.Desired{}
	}
	return e.serial, e.desired
}

// Failures lists, in order, the keys that the kernel refuses, with why.
func (w *Worker) Failures() []Failure {
	keys := w.list(isFailing)
	var failures []Failure
	for _, key := range keys {
		if outcome, _ := w.Outcome(key); outcome.Err != nil {
			failures = append(failures, Failure{key, outcome.Err})
		}
	}
	return failures
}

// Failure is why a key is not in the kernel as it should be.
type Failure struct {
	Key netstate.Key
	Err error
}

const (
	// A key counts as refused when so many passes failed, and for so long: what
	// passes by in a moment is no reason to move a group.
	refusalPasses   = 4
	refusalPatience = 3 * time.Second
)

// refusals are passes over a key that failed one after the other.
type refusals struct {
	passes int
	since  time.Time
	err    error
}

// count takes in how a pass ended that was let work.
func (r *refusals) count(o Outcome) {
	if o.Err == nil || waits(o.Err) {
		*r = refusals{}
		return
	}
	if r.passes == 0 {
		r.since = time.Now()
	}
	r.passes++
	r.err = o.Err
}

// last says that the kernel has refused for so long that it will not think
// better of it by itself.
func (r *refusals) last() bool {
	return r.passes >= refusalPasses && time.Since(r.since) >= refusalPatience
}

// Refused lists, in order, the keys that the kernel has refused for a while, with
// why. A new plan does not take a key off the list, but a pass that succeeds.
func (w *Worker) Refused() []Failure {
	keys := w.list(isRefused)
	w.mu.Lock()
	defer w.mu.Unlock()
	var refused []Failure
	for _, key := range keys {
		if e := w.entries[key]; e != nil && e.phase == served && e.refusals.last() {
			refused = append(refused, Failure{key, e.refusals.err})
		}
	}
	return refused
}

// Retry works at once on the keys that the kernel refuses.
func (w *Worker) Retry() {
	for _, key := range w.keys(func(e *entry) bool { return e.refusals.passes > 0 }) {
		w.queue.Add(key)
	}
}

// keys lists the keys whose entries match, in order. It looks at all of them.
func (w *Worker) keys(match func(*entry) bool) []netstate.Key {
	w.mu.Lock()
	defer w.mu.Unlock()
	var keys []netstate.Key
	for key, e := range w.entries {
		if match(e) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, netstate.Key.Compare)
	return keys
}

// list lists the keys with a trait, in order. The list is the caller's to change.
func (w *Worker) list(of trait) []netstate.Key {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.tally.with[of].list())
}

// Leaving says whether a server, or a whole VIP, is on its way out.
func (w *Worker) Leaving() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tally.any(isLeaving)
}

// Counts returns how much the worker knows to be in the kernel, and whether
// the kernel answers for the VIPs.
func (w *Worker) Counts() (vips, services, destinations int, answering bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.tally.with[hasAddress].keys), w.tally.services, w.tally.destinations, w.tally.any(hasAnswers)
}

// Schedulers are what the services of a director ask of IPVS: whether any director
// can take up their open connections by their hash alone.
type Schedulers struct {
	// StatelessTCP and StatelessSCTP say that there is a service that is
	// netstate.Stateless, OtherTCP that there is a TCP service that is not.
	StatelessTCP, StatelessSCTP, OtherTCP bool
}

// Schedulers returns what the services of all plans ask for. Those of keys that are
// leaving count too, since neighbours go on sending.
func (w *Worker) Schedulers() Schedulers {
	w.mu.Lock()
	defer w.mu.Unlock()
	return Schedulers{
		StatelessTCP: w.tally.any(hasStatelessTCP), StatelessSCTP: w.tally.any(hasStatelessSCTP), OtherTCP: w.tally.any(hasOtherTCP),
	}
}

func (s *Schedulers) include(services map[netstate.ServiceKey]netstate.Service) {
	for key, service := range services {
		switch {
		case key.Protocol == netstate.TCP && service.Stateless():
			s.StatelessTCP = true
		case key.Protocol == netstate.TCP:
			s.OtherTCP = true
		case key.Protocol == netstate.SCTP && service.Stateless():
			s.StatelessSCTP = true
		}
	}
}

// Busy says that more keys wait, or are worked on, than an audit brings.
func (w *Worker) Busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.working)+w.queue.Len() > readWhole
}
