package programmer

import (
	"cmp"
	"maps"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Answers says for which VIPs the kernel is to answer itself.
type Answers struct {
	// Groups is how many groups the VIPs are divided into.
	Groups int
	// Decided are the groups for which the caller has decided. For the others the
	// kernel goes on as an earlier process left it. On are those for which it answers.
	Decided, On GroupSet
	// Link is the interface that it answers on, if for any.
	Link string
}

// GroupSet is a set of groups.
type GroupSet uint32

// With returns the set with one more group.
func (s GroupSet) With(group int) GroupSet { return s | 1<<group }

// Has says whether a group is in the set.
func (s GroupSet) Has(group int) bool { return s>>group&1 != 0 }

// after returns what is decided when this is said after before.
func (a Answers) after(before Answers) Answers {
	if before.Groups != a.Groups {
		return a
	}
	a.On |= before.On &^ a.Decided
	a.Decided |= before.Decided
	a.Link = cmp.Or(a.Link, before.Link)
	if a.On == 0 {
		a.Link = ""
	}
	return a
}

// heldBy says whether the kernel answers for a key just as is decided, by the last pass.
func (a Answers) heldBy(key netstate.Key, e *entry) bool {
	if e.phase != served || !e.outcome.Programmed {
		return false
	}
	if !a.On.Has(election.GroupOf(key.Addr, a.Groups)) {
		return !e.tallied.has[hasAnswers]
	}
	_, answers := e.outcome.State.Addresses[netstate.AddressKey{Link: a.Link, Addr: key.Addr}]
	return answers
}

// permits says whether an operation may be done: a plan that the API has not
// confirmed (it is from a checkpoint, and may be old) adds and removes no
// service, and nothing that is of no use without one. A service that the guard still
// lets through was there until somebody else deleted it, and comes back.
func (e *entry) permits(op netstate.Op, have netstate.State) bool {
	if e.phase != served || e.confirmed {
		return true
	}
	there := len(have.Services) > 0
	switch change := op.(type) {
	case netstate.ServiceChange:
		return change.Verb == netstate.Add && guarded(change.Entry, have)
	case netstate.DestinationChange:
		_, there = have.Services[change.Entry.Service]
		there = there || guarded(change.Entry.Service, have)
	case netstate.GuardChange:
		if change.Entry.Port != 0 {
			there = have.Serves(change.Entry)
		}
	}
	return there
}

// guarded says whether the guard has the entry of a service. It is the last to come and
// the first to go.
func guarded(k netstate.ServiceKey, have netstate.State) bool {
	_, there := have.Guard[netstate.GuardKey{VIP: k.Key.Addr, Protocol: k.Protocol, Port: k.Port, Marked: k.Marked}]
	return there
}

// want returns what the kernel is to hold of a key in its phase, what to
// remember, and when to look again although nothing happens; 0 is never.
func (w *Worker) want(job *entry, have netstate.Observation, how Answers) (netstate.State, plan.Memory, time.Duration) {
	switch job.phase {
	case adopted:
		return how.in(withoutAnswers(have.State), have.State), plan.Memory{}, 0
	case gone:
		return netstate.New(), plan.Memory{}, 0
	case leaving:
		if len(job.desired.State.Services) == 0 {
			return withoutAnswers(have.State), plan.Memory{}, 0
		}
	case served:
	}
	desired := w.agreed(job.desired)
	if w.said != nil {
		desired = desired.WithReportedWeights(w.said)
	}
	want, memory, next := plan.Evaluate(desired, have, w.verdicts, job.memory, time.Now())
	if job.phase == served {
		want = how.in(want, have.State)
	}
	return want, memory, next
}

// Weigh has real servers get the weights that they asked for when they passed their checks. It is
// called before the first plan.
func (w *Worker) Weigh(said func(health.Probe) health.Answer) { w.said = said }

// in returns want with the addresses by which the kernel answers for its VIPs.
func (a Answers) in(want, have netstate.State) netstate.State {
	addresses := maps.Clone(want.Addresses)
	for vip := range want.Addresses {
		if a.On.Has(election.GroupOf(vip.Addr, a.Groups)) {
			addresses[netstate.AddressKey{Link: a.Link, Addr: vip.Addr}] = netstate.Address{}
		}
	}
	for address, value := range have.Addresses {
		_, stays := want.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: address.Addr}]
		decided := a.Decided.Has(election.GroupOf(address.Addr, a.Groups))
		if !decided && stays && address.Link != netstate.DummyLink {
			addresses[address] = value
		}
	}
	want.Addresses = addresses
	return want
}

// withoutAnswers returns the state without the addresses by which the kernel
// answers for a VIP.
func withoutAnswers(s netstate.State) netstate.State {
	s.Addresses = maps.Clone(s.Addresses)
	maps.DeleteFunc(s.Addresses, func(k netstate.AddressKey, _ netstate.Address) bool { return k.Link != netstate.DummyLink })
	return s
}
