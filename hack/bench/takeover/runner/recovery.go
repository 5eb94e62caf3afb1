package main

import (
	"context"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// recoveryInterval is short compared with plan.RecoveryWindow.
const recoveryInterval = 100 * time.Millisecond

// recovered reports whether the client has recovered from an event at the given time. The event must
// have had an effect: a move for a director's failure, or a failed request for a real server's. After
// that, all requests in plan.RecoveryWindow must have succeeded.
//
// The results are those of the requests since the event, ordered by start. Requests of the last
// load.Timeout may still be pending, so the window ends before them.
func recovered(event plan.Event, at, now time.Time, results []load.Result, moved time.Time) bool {
	from, to := now.Add(-load.Timeout-plan.RecoveryWindow), now.Add(-load.Timeout)
	lastEffect := moved
	if event.Backend() {
		lastEffect = time.Time{}
		for _, r := range results {
			if r.Err != nil {
				lastEffect = r.Start
			}
		}
	}
	if lastEffect.Before(at) || !from.After(lastEffect) {
		return false
	}
	answered := 0
	for _, r := range results {
		switch {
		case r.Start.Before(from):
		case r.Err != nil:
			return false
		case r.Start.Before(to):
			answered++
		}
	}
	// A window with too few requests proves nothing.
	return answered >= plan.Rate*int(plan.RecoveryWindow/time.Second)/2
}

// awaitRecovery returns when the client has recovered or ctx is canceled.
func awaitRecovery(ctx context.Context, event plan.Event, at time.Time, recorder *load.Recorder, moves *moveTracker) {
	if event == plan.SteadyLoad {
		<-ctx.Done()
		return
	}
	tick := time.NewTicker(recoveryInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if recovered(event, at, now, recorder.Results(at, now), moves.latest()) {
				return
			}
		}
	}
}
