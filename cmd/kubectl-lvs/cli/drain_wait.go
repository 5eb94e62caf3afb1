package cli

import (
	"context"
	"errors"
	"slices"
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
	// remaining is from the last poll, which can contradict a listing that started earlier.
	remaining drain.Remaining
	// running delivers the listing that is in progress, or is nil. The polls continue meanwhile, because a large table takes seconds.
	running chan listing
	// warned has the gaps of earlier listings. canList means that the last one was complete, which --idle needs.
	warned  []string
	canList bool
}

// listing has the remaining connections at the time of a progress message.
type listing struct {
	telemetry.Connections
	progress string
	// silent means that --idle covers all of them.
	silent bool
	took   time.Duration
}

func (s *session) awaitState(ctx context.Context, subject *drain.Subject, o *drainOptions) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w := &waiter{session: s, subject: subject, options: o}
	for deadline := time.Now().Add(o.timeout); ; {
		isLast := time.Now().After(deadline)
		if isLast {
			w.named, w.nextListing = "", time.Time{}
		}
		if done, err := w.poll(ctx); done || err != nil {
			return err
		}
		if silent, err := w.await(ctx, isLast); silent || err != nil {
			return err
		}
		if isLast {
			printLine(s.stderr, "Timed out after %s. The change stays in effect.", o.timeout)
			if w.canList && o.idle == 0 {
				printLine(s.stderr, "To ignore silent connections, such as those of vanished clients, add --idle 5m.")
			}
			return exitNegative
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
	w.remaining = w.subject.Remaining(view)
	needsListing := w.options.drained && (w.options.idle > 0 || w.named != w.shown)
	if !done && needsListing && w.running == nil && !time.Now().Before(w.nextListing) {
		w.startListing(ctx, state, view)
	}
	return done, nil
}

func (w *waiter) startListing(ctx context.Context, state *cluster.State, view *overview.Overview) {
	remaining := w.remaining
	if len(remaining.Selections) == 0 {
		return
	}
	l, began, result := listing{progress: w.shown}, time.Now(), make(chan listing, 1)
	w.running = result
	go func() {
		// Before Linux 6.14, an entry that expires during a listing can hide a busy one, so a second listing confirms the first.
		for range 2 {
			l.Connections, _ = w.connections(ctx, state, view, telemetry.ConnectionQuery{Selections: remaining.Selections})
			if l.silent = remaining.AreSilent(&l.Connections, w.options.idle); !l.silent {
				break
			}
		}
		l.took = time.Since(began)
		result <- l
	}()
}

// await pauses until the next poll, or until a listing shows that --idle covers all connections. After the last poll, it
// waits only for the listing.
func (w *waiter) await(ctx context.Context, isLast bool) (silent bool, err error) {
	var nextPoll <-chan time.Time
	if !isLast {
		nextPoll = time.After(time.Second)
	}
	for !silent && (!isLast || w.running != nil) {
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-nextPoll:
			return false, nil
		case l := <-w.running:
			l.silent = l.silent && w.remaining.AreSilent(&l.Connections, w.options.idle)
			w.running, w.nextListing, silent = nil, time.Now().Add(listPause+listPauseFactor*l.took), l.silent
			w.show(&l)
		}
	}
	return silent, nil
}

// show names some of the connections, once for each progress message.
func (w *waiter) show(l *listing) {
	w.canList = !l.Incomplete
	if l.silent {
		printLine(w.stderr, "Ignoring the remaining connections, which have been silent for at least %s or are no longer known to the directors.", w.options.idle)
	}
	if l.silent || w.named != l.progress {
		w.named = l.progress
		printConnections(w.stderr, &l.Connections, maxNamedConnections)
		fresh := slices.DeleteFunc(l.Gaps, func(gap string) bool { return slices.Contains(w.warned, gap) })
		w.warned = append(w.warned, fresh...)
		w.warn(fresh)
	}
}
