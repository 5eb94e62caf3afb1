package programmer

import (
	"maps"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// PeerVerdicts is what another director says of the servers of a plan. A server of which
// it says nothing is not in it.
type PeerVerdicts struct {
	Statuses map[netstate.DestinationKey]health.Status
	// OwnFirst says that this director's own verdict counts where it has one.
	OwnFirst bool
}

// Agree has what heard says of servers go before this director's own verdicts, for
// VIPs with a service whose scheduler is netstate.Ordered: a server that is up for
// one director and down for another makes two tables of one. Heard is called in
// every pass, with no lock held, and must not block; nil hears nothing. Whoever hears
// something new calls Audit or Enqueue.
func (w *Worker) Agree(heard func(plan.Desired) PeerVerdicts) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.heard = heard
}

// agreed returns a plan in which the servers that others speak for are up or down by
// their word, whatever the checks find here.
func (w *Worker) agreed(desired plan.Desired) plan.Desired {
	w.mu.Lock()
	heard := w.heard
	w.mu.Unlock()
	if heard == nil || !hasOrdered(desired) {
		return desired
	}
	said := heard(desired)
	if len(said.Statuses) == 0 {
		return desired
	}
	checks, unready := maps.Clone(desired.Checks), map[netstate.DestinationKey]string{}
	maps.Copy(unready, desired.Unready)
	// Judge needs the weights of pods, which State holds only as sums per node.
	single, _ := desired.Single(netstate.Observation{}, func(netstate.DestinationKey) bool { return false })
	reported := podHealthByNode(single, said.Statuses, w.verdicts)
	maps.Copy(reported, said.Statuses)
	for key, verdict := range reported {
		if own, _ := single.CombinedHealth(key, w.verdicts); said.OwnFirst && own != health.Unknown {
			continue
		}
		// A server without checks is up.
		delete(checks, key)
		delete(unready, key)
		if verdict == health.Down {
			unready[key] = "another director says so"
		}
	}
	desired.Checks, desired.Unready = checks, unready
	return desired
}

func hasOrdered(desired plan.Desired) bool {
	for _, service := range desired.State.Services {
		if service.Ordered() {
			return true
		}
	}
	return false
}
