package health

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Report is what is known of a probe.
type Report struct {
	Status Status
	// Since is when the verdict became what it is; for a probe without a
	// verdict, when it was first asked for.
	Since time.Time
	// LastError is the reason of the last try's failure, empty if it passed or
	// if there was none yet.
	LastError string
	// RedactedError is LastError without anything that the target sent, apart from a status code.
	RedactedError string
	// LastDuration is how long the last try took.
	LastDuration time.Duration
	// LastTry is when the last try started; zero if there was none yet.
	LastTry time.Time
	// Answer is what the target said when it last passed.
	Answer Answer
}

// Options of a Scheduler. The zero value is usable but for Checkers.
type Options struct {
	// Checkers perform the tries.
	Checkers Checkers
	// OnChange is called after a probe of the owner got another verdict or answer, and
	// sees it by Report. It is called on the probe's own goroutine, without any
	// lock held, once for each owner; it must not block, and it may come after
	// the owner has dropped the probe. Calls for one owner may overlap, so the
	// order of two calls means nothing: whoever is called reads the reports.
	OnChange func(owner string)
	// MaxInFlight bounds the tries of one namespace that run at once; 0 means 1024.
	// All namespaces together get twice as many. A try that has to wait starts late.
	MaxInFlight int
	// Jitter returns a number in [0, 1) and is safe for concurrent use; nil
	// means a random one.
	Jitter func() float64
}

const (
	// firstWithin bounds the wait for the first try of a probe.
	firstWithin = time.Second
	// jitterShare is how much of an interval jitter may take away.
	jitterShare = 0.1
	// shortestDelay keeps a nonsensical schedule from becoming a busy loop.
	shortestDelay = 10 * time.Millisecond
	// stall is how much later than its timeout a try ends whose process stood
	// still, or got no processor, while it ran.
	stall = 500 * time.Millisecond
)

var errTimedOut = failed("timed out")

// Scheduler runs probes for any number of owners.
//
// A probe is its Target and its Schedule: owners that ask for the same share
// one runner and one verdict. Owners that ask for the same Target with
// different Schedules get a runner each: a merged schedule would give one of
// them thresholds that it did not ask for. An owner that replaces a probe by
// one of the same Target takes what is known over to the new schedule.
//
// Tries of a probe never overlap. They are on a fixed schedule from start to
// start, a late one is not made up for. The first comes within a second (or an
// interval, if that is shorter) at random, and each interval is shortened by
// up to a tenth at random, so that many probes spread out, while
// FailureThreshold and the intervals still bound the time that it takes to
// notice a failure.
//
// A probe that is not being tried has a timer and no goroutine.
//
// All methods may be called concurrently.
type Scheduler struct {
	options Options
	// Checks of nodes have a budget of their own, which tenants cannot use up.
	tenants, nodes *budget
	running        sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	owners  map[string][]use
	runners map[Probe]*runner
}

// use is an owner's reference to a runner.
type use struct {
	runner    *runner
	namespace string
}

// NewScheduler returns a Scheduler that has nothing to do. Its Close must be
// called.
func NewScheduler(options Options) *Scheduler {
	if options.MaxInFlight <= 0 {
		options.MaxInFlight = defaultSlots
	}
	if options.Jitter == nil {
		options.Jitter = rand.Float64
	}
	return &Scheduler{
		options: options,
		tenants: newBudget(options.MaxInFlight),
		nodes:   newBudget(options.MaxInFlight),
		owners:  map[string][]use{},
		runners: map[Probe]*runner{},
	}
}

// SetFor is SetForNamespaces for probes that all share one budget.
func (s *Scheduler) SetFor(owner string, probes []Probe) {
	unnamed := make(map[Probe]string, len(probes))
	for _, probe := range probes {
		unnamed[probe] = ""
	}
	s.SetForNamespaces(owner, unnamed)
}

// SetForNamespaces replaces the owner's probes. Each maps to the namespace whose budget pays for it.
// Probes that stay continue undisturbed, and probes without any owner stop. After Close it does nothing.
func (s *Scheduler) SetForNamespaces(owner string, probes map[Probe]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	before, known := s.owners[owner], map[Target]*runner{}
	for _, u := range before {
		if _, stays := probes[u.runner.probe]; !stays {
			u.runner.leaveTo(known)
			delete(u.runner.owners, owner)
		}
	}
	after := make([]use, 0, len(probes))
	for probe, namespace := range probes {
		r := s.runners[probe]
		if r == nil {
			r = s.newRunner(probe, known[probe.Target])
			s.runners[probe] = r
		}
		r.owners[owner] = struct{}{}
		r.payers.add(namespace)
		after = append(after, use{r, namespace})
	}
	for _, u := range before {
		u.runner.payers.remove(u.namespace)
		if len(u.runner.owners) == 0 {
			s.stop(u.runner)
			delete(s.runners, u.runner.probe)
		}
	}
	if s.owners[owner] = after; len(after) == 0 {
		delete(s.owners, owner)
	}
}

// leaveTo puts a runner that its owner gives up among those, by target, whose knowledge goes
// over to probes of the same target. An owner may give up two of one target: then the one with
// a verdict is preferred, and the more pessimistic of two verdicts.
func (r *runner) leaveTo(known map[Target]*runner) {
	if other := known[r.probe.Target]; other == nil || r.state.Status > other.state.Status {
		known[r.probe.Target] = r
	}
}

// Report returns what is known of the probe; the zero Report, which is
// Unknown, if nobody asked for it.
func (s *Scheduler) Report(probe Probe) Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runners[probe]; r != nil {
		return r.report
	}
	return Report{}
}

// Reports returns what is known of every probe of the owner.
func (s *Scheduler) Reports(owner string) map[Probe]Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	reports := make(map[Probe]Report, len(s.owners[owner]))
	for _, u := range s.owners[owner] {
		reports[u.runner.probe] = u.runner.report
	}
	return reports
}

// Failing counts the probes whose verdict is Down.
func (s *Scheduler) Failing() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	failing := 0
	for _, r := range s.runners {
		if r.state.Status == Down {
			failing++
		}
	}
	return failing
}

// Close ends all probes and waits for them. Their reports are gone then.
func (s *Scheduler) Close() {
	s.mu.Lock()
	s.closed = true
	for _, r := range s.runners {
		s.stop(r)
	}
	clear(s.runners)
	clear(s.owners)
	s.mu.Unlock()
	s.running.Wait()
}
