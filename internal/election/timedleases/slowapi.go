// Package timedleases measures the latency of the election's requests to the API server. Start with Client.
package timedleases

import (
	"context"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// MaxRequestTime is how long a request stays open after its caller has given up.
	MaxRequestTime = 10 * time.Second
	// latencyStep is the unit of measurement. Counting steps leaves out the stalls of this process.
	latencyStep = 100 * time.Millisecond
	// slowLatency is close to the default timeout of a request.
	slowLatency = 900 * time.Millisecond
	// durationPerLatency gives a request twice the time that it needs.
	durationPerLatency = 6
	maxExtension       = 30 * time.Second
)

// latencyMeter derives the lease duration that a slow API server needs. The zero value is ready, and
// it is safe for concurrent use.
type latencyMeter struct {
	mu sync.Mutex
	// firstSlow and lastSlow are when the first and the latest of a series of slow requests ended.
	firstSlow, lastSlow time.Time
	duration            time.Duration
	until               time.Time
	// sampling is set while a read is scheduled.
	sampling atomic.Bool
}

// record handles a slow request. The end of an outage delays many requests at once, so only a request
// that started after another slow one had ended extends the duration.
func (m *latencyMeter) record(start time.Time, latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if start.Sub(m.lastSlow) > MaxRequestTime {
		m.firstSlow = now
	}
	m.lastSlow = now
	if !start.Before(m.firstSlow) {
		m.duration = min(maxExtension, durationPerLatency*latency.Round(time.Second))
		m.until = now.Add(m.duration)
	}
}

// MinDuration implements election.Adaptive.
func (l *Client) MinDuration() time.Duration {
	l.meter.mu.Lock()
	defer l.meter.mu.Unlock()
	if time.Now().After(l.meter.until) {
		return 0
	}
	return l.meter.duration
}

// Get implements election.Leases.
func (l *Client) Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error) {
	return l.measure(ctx, name, func(ctx context.Context) (*coordinationv1.Lease, error) { return l.Leases.Get(ctx, name, options) })
}

type leaseRequest func(context.Context) (*coordinationv1.Lease, error)

type leaseResponse struct {
	lease *coordinationv1.Lease
	err   error
}

// measure returns when ctx ends, but lets the request finish. Canceling it would hide the latency,
// and close a connection that takes two more round trips to replace.
func (l *Client) measure(ctx context.Context, name string, request leaseRequest) (*coordinationv1.Lease, error) {
	detached := context.WithoutCancel(ctx)
	deadline, _ := ctx.Deadline()
	done := make(chan leaseResponse, 1)
	go func() {
		start := time.Now()
		response, latency := timeRequest(detached, max(MaxRequestTime, time.Until(deadline)), request)
		done <- response
		if latency >= slowLatency && (response.err == nil || apierrors.IsConflict(response.err) || apierrors.IsNotFound(response.err)) {
			l.meter.record(start, latency)
			l.sample(detached, name)
		}
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case response := <-done:
		return response.lease, response.err
	}
}

// sample measures again, because a standby with a working watch sends no requests.
func (l *Client) sample(ctx context.Context, name string) {
	if l.meter.sampling.Swap(true) {
		return
	}
	time.AfterFunc(l.MinDuration()/3, func() {
		l.meter.sampling.Store(false)
		_, _ = l.Get(ctx, name, metav1.GetOptions{})
	})
}

// timeRequest returns the latency without the time to connect.
func timeRequest(ctx context.Context, timeout time.Duration, request leaseRequest) (leaseResponse, time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// A clock would count a stall of this process as latency, and a stalling holder would extend its own Lease. Timer
	// steps advance only while the process runs.
	var steps atomic.Int64
	counting := time.AfterFunc(latencyStep, func() {
		for steps.Add(1); wakeup.Sleep(ctx, latencyStep); {
			steps.Add(1)
		}
	})
	defer counting.Stop()
	lease, err := request(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { steps.Store(0) }}))
	return leaseResponse{lease, err}, time.Duration(steps.Load()) * latencyStep
}
