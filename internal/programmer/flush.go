package programmer

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// watchInterval is how often the worker looks up one service to detect a flush of IPVS. It is short enough
// for client retransmissions to hide the gap. kube-proxy flushes IPVS at each start in nftables
// mode, and with --cleanup in any mode.
const watchInterval = 200 * time.Millisecond

// watchForFlush reconciles all keys as soon as another program has deleted a service.
func (w *Worker) watchForFlush(ctx context.Context) {
	var cursor serviceCursor
	for wakeup.SleepUntilTick(ctx, watchInterval) {
		w.probeService(ctx, &cursor)
	}
}

func (w *Worker) probeService(ctx context.Context, cursor *serviceCursor) {
	// A running batch may be deleting services on purpose.
	if !w.busy.TryLock() {
		return
	}
	defer w.busy.Unlock()
	w.mu.Lock()
	blocked := w.settings.blocked != nil
	w.mu.Unlock()
	if !blocked && w.checkNextService(ctx, cursor) != nil {
		return
	}
	w.mu.Lock()
	// An idle worker finishes no reconcile, and would look stuck to the liveness probe. This poll therefore counts as a
	// sign of life too.
	w.heartbeat = time.Now()
	w.mu.Unlock()
}

// checkNextService reconciles all VIPs if the cursor's next service is missing from the kernel.
func (w *Worker) checkNextService(ctx context.Context, cursor *serviceCursor) error {
	service, ok := cursor.next(w.Store)
	if !ok {
		return nil
	}
	intact, err := w.kernel.Intact(ctx, service)
	if err == nil && !intact {
		w.log.Warn("Another program deleted IPVS services; restoring them", "missed", service.String())
		w.EnqueueAll()
	}
	return err
}

// serviceCursor cycles through the services that are known to be in the kernel.
type serviceCursor []netstate.ServiceKey

// next returns false if there are none.
func (c *serviceCursor) next(store *Store) (netstate.ServiceKey, bool) {
	for range 2 {
		for len(*c) > 0 {
			service := (*c)[0]
			*c = (*c)[1:]
			outcome, _ := store.Outcome(service.Key)
			if _, present := outcome.State.Services[service]; present {
				return service, true
			}
		}
		for _, state := range store.observed() {
			*c = slices.AppendSeq(*c, maps.Keys(state.Services))
		}
	}
	return netstate.ServiceKey{}, false
}
