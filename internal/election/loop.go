package election

import (
	"context"
	"fmt"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// tick is the maximum time between two decisions.
const tick = 50 * time.Millisecond

// message delivers the result of I/O to the tracker, on the loop's goroutine.
type message func(t *tracker, now time.Time)

func post(ctx context.Context, to chan<- message, m message) {
	select {
	case <-ctx.Done():
	case to <- m:
	}
}

// loop is the state that only the goroutine of Elector.Run uses.
type loop struct {
	*Elector
	tracker tracker
	// background runs writes and process probes, at most one of each at a time.
	background       *sync.WaitGroup
	writing, probing bool
	// active is the role that was last passed to OnRole.
	active bool
}

func (l *loop) run(ctx context.Context) {
	timer := time.NewTimer(tick)
	defer timer.Stop()
	for {
		d := l.decide()
		if d.Write != None && !l.writing {
			l.write(ctx, d)
		}
		if d.ProbeProcess != "" && !l.probing {
			l.probeProcess(ctx, d.ProbeProcess)
		}
		wait := wakeup.NextTick(tick)
		if !d.NextAt.IsZero() {
			wait = max(0, min(wait, d.NextAt.Sub(l.options.Now())))
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return
		case m := <-l.messages:
			m(&l.tracker, l.options.Now())
		case <-l.inputChanged:
			l.tracker.catchUp(l.options.Now())
		case <-timer.C:
		}
	}
}

// decide makes a decision on the current inputs and publishes it.
func (l *loop) decide() Decision {
	t, now := &l.tracker, l.options.Now()
	l.mu.Lock()
	t.setInputs(now, l.inputs)
	t.onGossip(now, l.inputs.peerReports)
	t.onNetworkProbe(now, l.inputs.networkProbe)
	l.mu.Unlock()
	d := t.decide(now)
	lease := t.cache.lease
	d.Claim = t.claim

	l.mu.Lock()
	l.status = Status{Decision: d, Lease: lease, Contact: t.contact, RenewSent: t.own.Renewal.SentAt}
	l.mu.Unlock()

	if l.options.OnDecision != nil {
		l.options.OnDecision(d)
	}
	l.publishRole(now, d)
	if t.self.Terminating && !d.Announce && !l.writing && !lease.Stale && !lease.heldBy(t.self) {
		l.yieldOnce.Do(func() { close(l.yielded) })
	}
	return d
}

func (l *loop) publishRole(now time.Time, d Decision) {
	change := RoleChange{At: now, Active: d.Announce, Confirmed: d.Confirmed, Epoch: d.Epoch, Reason: d.Reason}
	if acquired := l.tracker.acquired; d.Confirmed && acquired.reason != "" {
		change.Reason = acquired.reason
		if acquired.reason != Handover {
			change.Gap = now.Sub(acquired.since)
		}
		l.tracker.acquired = acquisition{}
	}
	if d.Anticipated {
		change.Gap = now.Sub(l.tracker.cache.lease.ChangedAt)
	}
	if d.Announce != l.active && l.options.OnRole != nil {
		l.options.OnRole(change)
	}
	l.active = d.Announce
}

// write sends the decision's write in the background.
func (l *loop) write(ctx context.Context, d Decision) {
	l.writing = true
	t, sentAt := &l.tracker, l.options.Now()
	t.beginWrite(sentAt, d)
	object := l.builder.build(d, t.cache.object, sentAt, t.duration)
	timeout := t.own.Renewal.writeTimeout(sentAt, t.duration)
	l.background.Go(func() {
		result := l.send(ctx, d.Write, object, sentAt, timeout)
		post(ctx, l.messages, func(t *tracker, now time.Time) {
			l.writing = false
			result(t, now)
			if t.cache.lease.Stale {
				l.reread.Notify()
			}
		})
	})
}

// send performs a write and returns its result.
func (l *loop) send(ctx context.Context, write Write, object *coordinationv1.Lease, sentAt time.Time, timeout time.Duration) message {
	callCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var err error
	if write == Create {
		object, err = l.options.Leases.Create(callCtx, object, metav1.CreateOptions{})
	} else {
		object, err = l.options.Leases.Update(callCtx, object, metav1.UpdateOptions{})
	}
	switch {
	case err == nil:
		return func(t *tracker, now time.Time) { t.onWritten(now, object) }
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), apierrors.IsNotFound(err) && write != Create:
		// For a Create, NotFound refers to the namespace and is a failure.
		return (*tracker).onConflict
	default:
		l.reportError(ctx, fmt.Errorf("writing Lease %s to %s it: %w", l.options.Name, write, err))
		return func(t *tracker, now time.Time) { t.onWriteFailure(now, sentAt) }
	}
}

// probeProcess probes a node's director process in the background.
func (l *loop) probeProcess(ctx context.Context, node string) {
	l.probing = true
	p := ProcessProbe{Node: node, Start: l.options.Now()}
	l.background.Go(func() {
		probeCtx, cancel := context.WithTimeout(ctx, processProbeTimeout)
		defer cancel()
		p.Exists = l.options.ProcessExists != nil && l.options.ProcessExists(probeCtx, node)
		post(ctx, l.messages, func(t *tracker, now time.Time) {
			l.probing, p.End = false, now
			t.onProcessProbe(now, p)
		})
	})
}
