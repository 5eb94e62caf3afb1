package plan

import (
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/slowstart"
)

// rampWeight returns the current weight of a healthy destination during slow start. A destination
// that has reached its full weight since it came up keeps it. After a restart the ramp resumes from
// the weight in the kernel.
func (e *evaluation) rampWeight(key netstate.DestinationKey, full uint32) uint32 {
	if full == 0 {
		return 0
	}
	ramp := slowstart.Ramp{Full: full, Duration: e.desired.Policy(key.Service).SlowStart}
	since, ramping := e.memory.Ramping[key]
	if !ramping {
		// A new process does not know when the ramp began, but the kernel's weight shows how far it has got. A
		// server that is new or was drained has weight 0 there, and so starts from the beginning.
		since = e.now.Add(-ramp.At(e.have.Destinations[key].Weight))
	}
	_, finished := e.memory.FullWeight[key]
	elapsed := max(e.now.Sub(since), 0)
	if finished || elapsed >= ramp.Duration {
		e.later.FullWeight[key] = netstate.Destination{}
		return full
	}
	e.later.Ramping[key] = since
	e.evaluateIn(max(ramp.Until(elapsed), slowstart.MinStep))
	return ramp.Weight(elapsed)
}

// adoptedWeight returns the kernel's weight of a destination that has no check result yet. It
// remembers a full weight, since activating the sorry server would erase that information.
func (e *evaluation) adoptedWeight(key netstate.DestinationKey, full uint32) uint32 {
	if full == 0 {
		return 0
	}
	current := e.have.Destinations[key].Weight
	if _, finished := e.memory.FullWeight[key]; finished || current >= full {
		e.later.FullWeight[key] = netstate.Destination{}
	}
	return current
}
