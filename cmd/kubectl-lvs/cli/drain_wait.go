package cli

import (
	"context"
	"errors"
	"time"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/drain"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	maxNamedConnections = 5
	// A listing reads the directors' whole tables. The pause after one is listPause plus listPauseFactor times its duration.
	listPause       = 3 * time.Second
	listPauseFactor = 4
)

// waiter implements --wait.
type waiter struct {
	*session
	subject *drain.Subject
	options *drainOptions

	// shown is the last progress message, and named the last one that was followed by connections.
	shown, named string
	nextListing  time.Time
}

func (s *session) awaitState(ctx context.Context, subject *drain.Subject, o *drainOptions) error {
	w := &waiter{session: s, subject: subject, options: o}
	for deadline := time.Now().Add(o.timeout); ; {
		isLast := time.Now().After(deadline)
		if isLast {
			w.named, w.nextListing = "", time.Time{}
		}
		if done, err := w.poll(ctx); done || err != nil {
			return err
		}
		if isLast {
			printLine(s.stderr, "Timed out after %s. The change stays in effect.", o.timeout)
			if o.drained && o.idle == 0 {
				printLine(s.stderr, "To ignore silent connections, such as those of vanished clients, add --idle 5m.")
			}
			return exitNegative
		}
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (w *waiter) poll(ctx context.Context) (done bool, err error) {
	state, err := w.client.State(ctx, w.scope())
	if err != nil {
		return false, err
	}
	view := w.overviewOf(ctx, state, w.subject)
	if w.options.drained && !state.SeesPods {
		w.warn(view.Gaps)
		return false, errors.New("the drain has started, but its connections cannot be counted without live data")
	}
	progress, done := w.subject.Progress(view, w.options.drained)
	if progress != w.shown {
		w.shown = progress
		printLine(w.stderr, "%s", progress)
		w.warn(view.Gaps)
	}
	needsListing := w.options.drained && (w.options.idle > 0 || w.named != w.shown)
	if done || !needsListing || time.Now().Before(w.nextListing) {
		return done, nil
	}
	return w.listRemaining(ctx, state, view), nil
}

// listRemaining names some of the remaining connections, and reports whether --idle covers all of them.
func (w *waiter) listRemaining(ctx context.Context, state *cluster.State, view *overview.Overview) (silent bool) {
	remaining := w.subject.Remaining(view)
	if len(remaining.Selections) == 0 {
		return false
	}
	began := time.Now()
	var list telemetry.Connections
	// Before Linux 6.14, an entry that expires during a listing can hide a busy one, so a second listing confirms the first.
	for range 2 {
		list, _ = w.connections(ctx, state, view, telemetry.ConnectionQuery{Selections: remaining.Selections})
		if silent = remaining.AreSilent(&list, w.options.idle); !silent {
			break
		}
	}
	w.nextListing = time.Now().Add(listPause + listPauseFactor*time.Since(began))
	if silent {
		printLine(w.stderr, "Ignoring the remaining connections, which have been silent for at least %s.", w.options.idle)
	}
	if silent || w.named != w.shown {
		w.named = w.shown
		printConnections(w.stderr, &list, maxNamedConnections)
		w.warn(list.Gaps)
	}
	return silent
}
