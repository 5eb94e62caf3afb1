package health

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Report is the current state of a probe.
type Report struct {
	Status Status
	// Since is the time of the last change of Status, or of the probe's creation.
	Since time.Time
	// LastError is the error of the last attempt. It is empty after a success and before any
	// attempt.
	LastError string
	// RedactedError is LastError without anything that the target sent, apart from a status code.
	RedactedError string
	// Unconfirmed means that the last conclusive attempt ended with an UnconfirmedError.
	Unconfirmed bool
	// LastDuration is the duration of the last attempt.
	LastDuration time.Duration
	// LastAttempt is the start of the last attempt, or zero.
	LastAttempt time.Time
	// Failures counts the failed attempts since the probe was created.
	Failures uint64
	// Feedback comes from the last successful attempt.
	Feedback Feedback
}

// Options configures a Scheduler. Only Checkers is required.
type Options struct {
	Checkers Checkers
	// OnChange is called once for each owner after the status or the feedback of a probe has
	// changed. It runs on the probe's goroutine with no lock held, and must not block. Calls can
	// overlap, and can arrive after the owner has dropped the probe, so read the state with Report.
	OnChange func(owner string)
	// MaxInFlight limits the concurrent attempts of one namespace. 0 means 1024. All namespaces
	// together get twice as many. Attempts above the limit start late.
	MaxInFlight int
	// Jitter returns a number in [0, 1), and must be safe for concurrent use. Nil means random.
	Jitter func() float64
	// Drops makes a timeout inconclusive.
	Drops Drops
}

const (
	// maxInitialDelay bounds the wait for the first attempt of a probe.
	maxInitialDelay = time.Second
	// jitterShare is the largest fraction of an interval that jitter removes.
	jitterShare = 0.1
	// minDelay keeps an invalid schedule from becoming a busy loop.
	minDelay = 10 * time.Millisecond
	// stallThreshold is how far past its timeout an attempt must end to indicate a paused process.
	stallThreshold = 500 * time.Millisecond
)

var errTimedOut = failed("timed out")

// Scheduler runs probes for any number of owners. It is safe for concurrent use.
//
// Owners of an identical Probe share one runner and one status. The same Target with different
// Schedules runs twice, because a merged schedule would change one owner's thresholds. When an
// owner replaces a probe by one with the same Target, the new probe inherits the state.
//
// Attempts of one probe never overlap. Intervals run from start to start, and missed attempts are
// skipped. To spread the load, the first attempt starts at a random time within one second or one
// interval, whichever is shorter, and jitter shortens each interval by up to a tenth. A tick that
// probes share shortens it by up to another tenth. The schedule therefore still bounds the time to
// detect a failure.
//
// An idle probe has a timer and no goroutine.
type Scheduler struct {
	options Options
	// Checks of nodes have a budget of their own, which tenants cannot use up.
	tenants, nodes *budget
	running        sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	owners  map[string][]use
	runners map[Probe]*runner
	// byNode has the runners of the types Node and APIServer, which events can start early.
	byNode map[netip.Addr][]*runner
	// batches has the attempts of each future tick, by its time in Unix nanoseconds.
	batches map[int64]*batch
}

// use is an owner's reference to a runner.
type use struct {
	runner    *runner
	namespace string
}

// NewScheduler returns an empty Scheduler. The caller must close it.
func NewScheduler(options Options) *Scheduler {
	if options.MaxInFlight <= 0 {
		options.MaxInFlight = defaultSlots
	}
	if options.Jitter == nil {
		options.Jitter = rand.Float64
	}
	s := &Scheduler{
		options: options,
		tenants: newBudget(options.MaxInFlight),
		nodes:   newBudget(options.MaxInFlight),
		owners:  map[string][]use{},
		byNode:  map[netip.Addr][]*runner{},
		runners: map[Probe]*runner{},
		batches: map[int64]*batch{},
	}
	if notifier, ok := options.Checkers[APIServer].(DisconnectNotifier); ok {
		notifier.OnDisconnect(s.recheckAPIServer)
	}
	return s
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
	before, predecessors := s.owners[owner], map[Target]*runner{}
	for _, u := range before {
		if _, stays := probes[u.runner.probe]; !stays {
			u.runner.offerAsPredecessor(predecessors)
			delete(u.runner.owners, owner)
		}
	}
	after := make([]use, 0, len(probes))
	for probe, namespace := range probes {
		r := s.runners[probe]
		if r == nil {
			r = s.newRunner(probe, predecessors[probe.Target])
			s.runners[probe] = r
		}
		r.owners[owner] = struct{}{}
		r.payers.add(namespace)
		after = append(after, use{r, namespace})
	}
	// The new list may contain the same probes as the old one. Runners are therefore stopped only now that their
	// new owners are known, so that those probes keep their state and their schedule.
	for _, u := range before {
		u.runner.payers.remove(u.namespace)
		if len(u.runner.owners) == 0 {
			s.stop(u.runner)
			delete(s.runners, u.runner.probe)
		}
	}
	s.owners[owner] = after
	if len(after) == 0 {
		delete(s.owners, owner)
	}
}

// offerAsPredecessor lets a new probe of the same target inherit r's state. Among several
// candidates, Down takes precedence over Up, and Up over Unknown.
func (r *runner) offerAsPredecessor(predecessors map[Target]*runner) {
	if other := predecessors[r.probe.Target]; other == nil || r.state.Status > other.state.Status {
		predecessors[r.probe.Target] = r
	}
}

// Report returns the state of a probe, or the zero Report, which is Unknown, if it has no owner.
func (s *Scheduler) Report(probe Probe) Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runners[probe]; r != nil {
		return r.report
	}
	return Report{}
}

// RecheckNode starts the checks of the type Node for an address at once.
func (s *Scheduler) RecheckNode(addr netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.byNode[addr] {
		if r.probe.Target.Type == Node {
			r.hurry(1)
		}
	}
}

// recheckAPIServer tests a healthy server whose connection has ended, which is the first sign of a stopped process.
// The end itself is no failure, because a healthy server may close connections too. Two attempts follow without a
// pause, which is the threshold of the control plane's VIP. That happens once in an interval at most, because a
// server might close every connection.
func (s *Scheduler) recheckAPIServer(server netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.byNode[server.Addr()] {
		target, healthy := r.probe.Target, r.state.Status == Up && r.state.Failures == 0
		if target.Type == APIServer && target.Port == server.Port() && healthy && time.Since(r.disconnected) >= r.probe.Schedule.Interval {
			r.disconnected = time.Now()
			r.hurry(2)
		}
	}
}

// Failing counts the probes that are Down.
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

// Close stops all probes, waits for them, and discards their reports.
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
