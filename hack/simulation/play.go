package simulation

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
)

// healingTime follows the last event, so that every bound ends within the history.
const healingTime = 30 * time.Second

var partitions = map[robustness.Kind]Partition{
	robustness.Unplug: Cable, robustness.Disconnect: LAN, robustness.LoseInbound: Inbound, robustness.LoseOutbound: Outbound,
	robustness.BlockGossip: Gossip, robustness.CutOff: Servers, robustness.BlockAPI: API, robustness.SlowAPI: SlowAPI,
}

// Play runs the result of Schedule.ForRoles on a pool with three directors. Each event waits for the earlier
// ones that it excludes. The times in the result are those of the logs.
func (p *Pool) Play(t *testing.T, schedule robustness.Schedule) robustness.History {
	began := p.history.now()
	records := make([]robustness.Record, len(schedule))
	done := make([]sync.WaitGroup, len(schedule))
	for i, e := range schedule {
		time.Sleep(began + e.At - p.history.now())
		for j, earlier := range schedule[:i] {
			if e.Excludes(earlier) {
				done[j].Wait()
			}
		}
		done[i].Go(func() { records[i] = p.perform(t, e) })
	}
	for i := range done {
		done[i].Wait()
	}
	time.Sleep(healingTime)
	h := p.history.since(began)
	h.Start, h.Records = began, records
	if p.gateway != RouterGateway {
		h.Site = robustness.Site{robustness.NoGateway}
	}
	return h
}

func (p *Pool) perform(t *testing.T, e robustness.Event) robustness.Record {
	r := robustness.Record{Event: e, Began: p.history.now()}
	var undos []func()
	if e.Separates() {
		undos = append(undos, p.separate(e))
	}
	for _, name := range e.Hosts {
		if n := p.node(name); n != nil {
			undos = append(undos, n.apply(e))
		} else {
			undos = append(undos, p.applyToHost(e, p.Host(name)))
		}
	}
	r.Applied = p.history.now()
	time.Sleep(e.For)
	for _, undo := range undos {
		undo()
	}
	r.Undone = p.history.now()
	starting := func(n *Node) bool { return slices.Contains(e.Hosts, n.Name) && !n.Ready() }
	for e.Stops(robustness.Director) && slices.ContainsFunc(p.Directors, starting) {
		if time.Sleep(sampleInterval); p.history.now()-r.Undone > readyTimeout {
			t.Errorf("a director is not ready %s after %q", readyTimeout, e)
			break
		}
	}
	r.Recovered = p.history.now()
	return r
}

// readyTimeout is far longer than any series of events can keep a new process from reading its plans.
const readyTimeout = 2 * time.Minute

func (p *Pool) separate(e robustness.Event) (undo func()) {
	var group []*lan.Host
	for _, name := range e.Hosts {
		group = append(group, p.Host(name))
	}
	return p.Separate(group...)
}

// applyToHost disturbs the router, a worker or a real server, which matter as reference hosts.
func (p *Pool) applyToHost(e robustness.Event, host *lan.Host) (undo func()) {
	if e.Kind == robustness.PowerCut {
		return host.PowerOff()
	}
	return p.cutLAN(host, partitions[e.Kind])
}

func (n *Node) apply(e robustness.Event) (undo func()) {
	switch e.Kind {
	case robustness.PowerCut:
		boot := n.PowerOff()
		return func() {
			boot()
			time.Sleep(e.BootDelay())
			n.Start()
		}
	case robustness.Kill, robustness.Pause, robustness.Stall, robustness.CrashLoop, robustness.ShortPauses:
		return n.Disturb(e.Kind)
	case robustness.Drain:
		n.Cordon(true)
		return func() { n.Cordon(false) }
	case robustness.DirectorRollout:
		n.Stop()
		return n.Start
	case robustness.FailUplink:
		return n.Cut(API)
	case robustness.FailSwitch:
		return func() {}
	default:
		return n.Cut(partitions[e.Kind])
	}
}

// Disturb applies a fault of processes to the director.
func (n *Node) Disturb(kind robustness.Kind) (undo func()) {
	stop := n.Pause
	if kind == robustness.Kill || kind == robustness.CrashLoop {
		stop = func() func() {
			n.Kill()
			return n.Start
		}
	}
	resume := stop()
	cycle, repeats := robustness.Cycles[kind]
	if !repeats {
		return resume
	}
	ended := make(chan struct{})
	var loop sync.WaitGroup
	loop.Go(func() {
		for {
			select {
			case <-ended:
				return
			case <-time.After(cycle.Stopped):
			}
			resume()
			time.Sleep(cycle.Running)
			resume = stop()
		}
	})
	return func() {
		close(ended)
		loop.Wait()
		resume()
	}
}
