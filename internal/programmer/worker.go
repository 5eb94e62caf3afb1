// Package programmer brings one kernel to what is planned: it compares each VIP's plan
// with what the kernel holds, changes what differs, and repairs what others change.
package programmer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Kernel is the network namespace that a director programs.
type Kernel interface {
	// Keys lists the VIPs that the operator owns there.
	Keys(context.Context) ([]netstate.Key, error)
	// ObserveAll reads what is owned of each key, or says why it cannot.
	ObserveAll(context.Context, []netstate.Key) ([]netstate.Observation, []error)
	// ApplyAll performs operations in their order and returns the error of each. One that
	// is already done is no error, and one that fails keeps no other from being tried,
	// unless the kernel does not answer.
	ApplyAll(context.Context, []netstate.Op) []error
	// Intact says whether a service is still there, at a cost that does not depend on how
	// many there are. It may also say false because others are missing.
	Intact(context.Context, netstate.ServiceKey) (bool, error)
	// Digests returns a number for each key that the operator owns, which is another one
	// when somebody has changed anything of the key but thresholds, scheduler flags and
	// connections.
	Digests(context.Context) (map[netstate.Key]uint64, error)
	// DigestOf returns the number that Digests has for a key of which the kernel holds just this;
	// false if that cannot be told.
	DigestOf(netstate.Key, netstate.State) (uint64, bool)
}

// ErrUnconfirmed says that what is wanted of a key is known from a checkpoint
// only, so that no service is made of it.
var ErrUnconfirmed = errors.New("the API server has not confirmed the plan yet")

// Outcome is how the last pass over a key ended.
type Outcome struct {
	// Programmed says that the kernel holds what is wanted of the key.
	Programmed bool
	// Err is why not; nil while the plan waits for its pass too.
	Err error
	// Refused says why of each service that is not as wanted, by its unmarked key. If
	// there is any, nothing else failed; if there is none, Err is of the whole key.
	Refused map[netstate.ServiceKey]error
	// serves says that the kernel has a service of the key that is of use.
	serves bool
	// State is what the kernel held after the pass.
	State netstate.State
	// Draining are the destinations that are leaving, with when that began.
	Draining map[netstate.DestinationKey]time.Time
	// Rising are those that are up and do not have their full weight yet, with when
	// they came up.
	Rising map[netstate.DestinationKey]time.Time
	// QuorumLost are the services for which too few real servers are up.
	QuorumLost map[netstate.ServiceKey]struct{}
	// Overruled are those whose real servers go on although all fail their checks.
	Overruled map[netstate.ServiceKey]struct{}
}

// phase is where a key stands in its life on this director.
type phase int

const (
	// adopted keys were found in the kernel; nothing is changed until a plan
	// says what they should be.
	adopted phase = iota
	// served keys are kept as their plan says.
	served
	// leaving keys are announced no more; neighbours may still send, so
	// services and address stay for a while.
	leaving
	// gone keys are removed from the kernel.
	gone
)

// entry is what the worker knows of a key.
type entry struct {
	phase   phase
	desired plan.Desired
	// serial is the number of desired among all plans.
	serial uint64
	// confirmed says that desired came from the API and not from a checkpoint.
	confirmed bool
	// memory is what the last pass has to tell the next one.
	memory  plan.Memory
	outcome Outcome
	// verdicts are what the outcome says of servers to other directors.
	verdicts []gossip.HealthReport
	// ready says that the key was in the kernel at least once as it should be, or all
	// but services of it that the kernel refuses.
	ready bool
	// revision changes with what is wanted, so that a pass that began before does
	// not speak for it.
	revision int
	// left is when the key began to leave.
	left time.Time
	// refusals are the passes that failed since the last one that did not.
	refusals refusals
	// tell says that the next pass is to be told of even if it changes nothing.
	tell bool
	// digest is what the kernel held at the last audit, if audited: no pass has changed it since.
	digest  uint64
	audited bool
	// tallied is what the tally has of the entry.
	tallied summary
}

// await begins a new revision: until its pass nothing is known of it.
func (e *entry) await() {
	e.revision++
	e.outcome = e.outcome.undone(nil)
}

// undone returns the outcome with what the kernel holds alone: nothing was done for
// the plan. Err is why, nil if it is still to come.
func (o Outcome) undone(err error) Outcome {
	o.Programmed, o.Err, o.Refused, o.serves = false, err, nil, false
	return o
}

// Worker brings the kernel to what is planned, one key at a time. It never
// reads the API, so it goes on without it.
type Worker struct {
	kernel   Kernel
	verdicts func(health.Probe) health.Status
	said     func(health.Probe) health.Answer
	changed  func(netstate.Key)
	log      *slog.Logger
	metrics  *Metrics
	queue    workqueue.TypedRateLimitingInterface[netstate.Key]

	// passing is held while a pass works. It is taken before mu.
	passing sync.Mutex
	// passed has a value when a pass has ended since somebody last looked.
	passed chan struct{}

	mu      sync.Mutex
	entries map[netstate.Key]*entry
	tally   tally
	// serial is the number of the last plan.
	serial uint64
	// watched are the services that the kernel is still to be asked for in this round.
	watched []netstate.ServiceKey
	// unread are the keys that audits are still to read whole in this round.
	unread []netstate.Key
	// working are the keys of the pass that is under way, meanwhile those that were worked
	// on since an audit began to read; nil while none does.
	working   []netstate.Key
	meanwhile map[netstate.Key]struct{}
	answers   Answers
	// heard is what Agree was given.
	heard func(plan.Desired) PeerVerdicts
	// blocked is why nothing may be changed in the kernel, but for taking VIPs off the
	// interface that it answers on; nil if it may.
	blocked  error
	lastPass time.Time
	// limits is nil until the node has been examined.
	limits *limits
	// directorsKnown says that marked services may be added.
	directorsKnown bool
}

const (
	// drainLook is how often connections that have to end are counted.
	drainLook = time.Second
	// LingerTime is how long the kernel serves a VIP that is announced no more:
	// neighbours keep sending for up to about 40 s.
	LingerTime = 60 * time.Second
)

// New returns a worker that programs kernel. Verdicts tells what is
// known of a target; changed is called, without locks held, after each pass
// that changed an outcome, and must not block.
func New(kernel Kernel, verdicts func(health.Probe) health.Status, changed func(netstate.Key), metrics *Metrics, log *slog.Logger) *Worker {
	return &Worker{
		kernel:   kernel,
		verdicts: verdicts,
		changed:  changed,
		log:      log,
		metrics:  metrics,
		queue: workqueue.NewTypedRateLimitingQueue(
			workqueue.NewTypedItemExponentialFailureRateLimiter[netstate.Key](100*time.Millisecond, 10*time.Second)),
		entries:  map[netstate.Key]*entry{},
		passed:   make(chan struct{}, 1),
		lastPass: time.Now(),
	}
}

// Run works until ctx ends. It leaves the kernel as it is.
func (w *Worker) Run(ctx context.Context) {
	stop := context.AfterFunc(ctx, w.queue.ShutDown)
	defer stop()
	go w.audit(ctx)
	go w.watch(ctx)
	for {
		keys, shutdown := w.waiting()
		w.pass(ctx, keys...)
		for _, key := range keys {
			w.queue.Done(key)
		}
		select {
		case w.passed <- struct{}{}:
		default: // Nobody has looked.
		}
		if shutdown {
			return
		}
	}
}

// waiting returns the keys that are to be worked on, once there is one.
func (w *Worker) waiting() (keys []netstate.Key, shutdown bool) {
	for len(keys) == 0 || len(keys) < together && w.queue.Len() > 0 {
		key, shutdown := w.queue.Get()
		if shutdown {
			return keys, true
		}
		keys = append(keys, key)
	}
	return keys, false
}

// Adopt takes note of keys that are in the kernel. Keys that are known already
// stay as they are.
func (w *Worker) Adopt(keys []netstate.Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range keys {
		if w.entries[key] == nil {
			w.entries[key] = &entry{phase: adopted}
			w.tally.update(key, w.entries[key])
			w.queue.Add(key)
		}
	}
}

// Restore takes a plan from a checkpoint: weights follow health, but no
// service is added or removed until the API confirms the plan. False says that
// it has done so before.
func (w *Worker) Restore(desired plan.Desired) bool {
	return w.set(desired, false)
}

// Program takes the plan of a key from the API.
func (w *Worker) Program(desired plan.Desired) {
	w.set(desired, true)
}

func (w *Worker) set(desired plan.Desired, confirmed bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entries[desired.Key]
	if e == nil {
		e = &entry{}
		w.entries[desired.Key] = e
	}
	if e.confirmed && !confirmed {
		return false
	}
	if e.phase != served || e.confirmed != confirmed || !sameWork(e.desired, desired) {
		e.await()
	}
	w.serial++
	e.phase, e.desired, e.serial, e.confirmed = served, desired, w.serial, confirmed
	w.tally.update(desired.Key, e)
	w.queue.Add(desired.Key)
	return true
}

// sameWork says whether two plans ask the same of the kernel, if verdicts are
// the same.
func sameWork(a, b plan.Desired) bool {
	unready := func(string, string) bool { return true } // whatever the reason is
	policy := func(a, b *plan.Policy) bool { return *a == *b }
	return maps.Equal(a.State.Guard, b.State.Guard) && maps.Equal(a.State.Addresses, b.State.Addresses) &&
		maps.Equal(a.State.Services, b.State.Services) && maps.Equal(a.State.Destinations, b.State.Destinations) &&
		maps.Equal(a.Delivered, b.Delivered) && maps.EqualFunc(a.Policies, b.Policies, policy) && maps.EqualFunc(a.Unready, b.Unready, unready)
}

// Leave stops serving a key: from now on it is not to be announced, and when
// neighbours have had time to forget it, it is removed from the kernel.
func (w *Worker) Leave(key netstate.Key) {
	w.mu.Lock()
	e := w.entries[key]
	if e == nil || e.phase == leaving || e.phase == gone {
		w.mu.Unlock()
		return
	}
	e.await()
	e.phase, e.left = leaving, time.Now()
	w.tally.update(key, e)
	w.mu.Unlock()
	w.queue.Add(key)
	w.changed(key)
}

// Answer makes the kernel answer for the VIPs of some groups on an interface, and
// for those of others no more. Of groups that were never decided on what is in the
// kernel stays.
func (w *Worker) Answer(how Answers) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.answers
	if w.answers = how.after(before); w.answers == before {
		return
	}
	for _, key := range w.working { // Their pass goes by what was decided before.
		w.queue.Add(key)
	}
	for key, e := range w.entries {
		if !w.answers.heldBy(key, e) {
			w.queue.Add(key)
		}
	}
}

// Block keeps the worker from changing the kernel for the reason given, or,
// with nil, lets it. What is adopted is still read, and where the kernel is to answer
// for VIPs no more it is kept from it.
func (w *Worker) Block(reason error) {
	w.mu.Lock()
	again := reason == nil && w.blocked != nil
	w.blocked = reason
	w.mu.Unlock()
	if again {
		w.Audit()
	}
}

// Forget drops every key, without touching the kernel, and returns them. When
// it returns no pass is under way any more: the kernel is the caller's.
func (w *Worker) Forget() []netstate.Key {
	w.mu.Lock()
	keys := slices.Collect(maps.Keys(w.entries))
	clear(w.entries)
	w.tally = tally{}
	w.answers = Answers{}
	w.mu.Unlock()
	w.passing.Lock()
	defer w.passing.Unlock()
	return keys
}

// Enqueue has a key worked on, and told of: what its plan depends on besides
// the plan, such as a verdict, has changed.
func (w *Worker) Enqueue(key netstate.Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := w.entries[key]; e != nil {
		e.tell = true
		w.queue.Add(key)
	}
}

// LastPass returns when the worker last finished a pass or the kernel answered between two,
// which is how liveness is judged: a worker that hangs in the kernel does neither.
func (w *Worker) LastPass() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastPass
}

// Alive says whether the worker works. The API server has no part in it: the worker
// goes on without.
func (w *Worker) Alive() error {
	if last := time.Since(w.LastPass()); last > 3*AuditInterval {
		return fmt.Errorf("the kernel worker has not finished a pass for %s", last.Round(time.Second))
	}
	return nil
}
