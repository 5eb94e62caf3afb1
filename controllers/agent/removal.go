package agent

import (
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// pendingRemovals are entries that were applied and are no longer in the desired state.
type pendingRemovals[K any] struct {
	entries []K
	// affected of total objects lose an entry. kind names the objects in the log.
	affected, total int
	kind            string
	// listLive reads the desired state from the API server, and returns a membership test for it.
	listLive func() (func(K) bool, error)
}

// retained returns the entries that guard does not allow to be removed yet, and when to call again
// (0 if there are none). Both are valid after an error too.
func (p pendingRemovals[K]) retained(ctx context.Context, guard *removal.Guard, now time.Time) ([]K, time.Duration, error) {
	if !guard.Pending() && removal.IsMass(p.affected, p.total) {
		log.FromContext(ctx).Info("Delaying a mass removal until the API server confirms it", p.kind, p.affected, "of", p.total)
	}
	action, wait := guard.Next(now, p.affected, p.total)
	if action == removal.Remove {
		return nil, 0, nil
	}
	if action == removal.Wait {
		return p.entries, wait, nil
	}
	desired, err := p.listLive()
	if err != nil {
		guard.ConfirmFailed(now)
		return p.entries, removal.ConfirmDelay, err
	}
	guard.Confirmed()
	// An entry that the API server still lists is missing only from a stale cache.
	if stale := slices.DeleteFunc(p.entries, func(entry K) bool { return !desired(entry) }); len(stale) > 0 {
		return stale, removal.ConfirmDelay, nil
	}
	return nil, 0, nil
}
