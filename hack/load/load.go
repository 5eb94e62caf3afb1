// Package load generates test traffic. Start opens new connections at a steady rate and records
// each result, and Summarize derives losses and outages from them. Hold keeps connections open, and
// Compare evaluates results against a control.
package load

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Dial connects from the client's network namespace.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Options configures the requests.
type Options struct {
	// Address to connect to, with port.
	Address string
	// Network is tcp (one HTTP GET per connection) or udp (one datagram per socket).
	Network string
	// Rate is the number of requests started per second.
	Rate int
	// Interval is the time between two requests. If it is not zero, it overrides Rate.
	Interval time.Duration
	// Timeout is the request timeout. It defaults to Timeout.
	Timeout time.Duration
	// MaxStall extends the timeout of an HTTP request for which the client retransmitted nothing.
	// Such a request usually waited for a CPU, but an unanswered ARP request or a lost response
	// looks the same.
	MaxStall time.Duration
	// WatchForStalls tells overload from those losses. If it is set, it is called at the start of each
	// request and its result at the end, and MaxStall applies only if that reports LateTimers.
	WatchForStalls func() (end func() Stall)
	Dial           Dial
}

// Timeout is the default request timeout. TCP retransmits a SYN after one second, so a single lost
// packet fails the request.
const Timeout = 900 * time.Millisecond

// EmulationStall is the MaxStall for a machine that may withhold CPU time from its guests. A lost
// packet still fails its request.
const EmulationStall = 5 * time.Second

// Result is the outcome of one request on a new connection.
type Result struct {
	Start time.Time
	Took  time.Duration
	// Server is the name that answered.
	Server string
	// Err is set if no complete response arrived in time.
	Err error
	// Late is set if the response arrived after the timeout, and MaxStall excused that.
	Late bool
	// Overloaded is set if the request outlasted the timeout, and WatchForStalls reported a stall.
	Overloaded bool
}

// Recorder runs requests and keeps their results. It is safe for concurrent use.
type Recorder struct {
	options Options

	mu      sync.Mutex
	results []Result
	// pending has a channel for each running request, which is closed when its result is recorded.
	pending map[chan struct{}]struct{}
}

// Start sends requests until ctx is canceled. The wait function returns when all of them have
// completed.
func Start(ctx context.Context, options Options) (r *Recorder, wait func()) {
	r = &Recorder{options: options}
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(cmp.Or(options.Interval, time.Second/time.Duration(max(options.Rate, 1))))
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				running.Go(func() { r.request(context.WithoutCancel(ctx)) })
			}
		}
	})
	return r, running.Wait
}

// begin registers a request. It reads the clock under the lock, so that Await misses no request that
// started before its call.
func (r *Recorder) begin() (start time.Time, record func(Result)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil {
		r.pending = map[chan struct{}]struct{}{}
	}
	recorded := make(chan struct{})
	r.pending[recorded] = struct{}{}
	return time.Now(), func(result Result) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.results = append(r.results, result)
		delete(r.pending, recorded)
		close(recorded)
	}
}

func (r *Recorder) request(ctx context.Context) {
	start, record := r.begin()
	deadline := start.Add(cmp.Or(r.options.Timeout, Timeout))
	ctx, done := context.WithDeadline(ctx, deadline.Add(r.options.MaxStall))
	defer done()
	result := Result{Start: start}
	var endWatch func() Stall
	if r.options.WatchForStalls != nil {
		endWatch = r.options.WatchForStalls()
	}
	if r.options.Network == "udp" {
		result.Server, result.Err = requestUDP(ctx, r.options)
	} else {
		result.Server, result.Err = requestHTTP(ctx, r.options, deadline)
	}
	result.Took = time.Since(start)
	slow := start.Add(result.Took).After(deadline)
	result.Late = result.Err == nil && r.options.MaxStall > 0 && slow
	if endWatch != nil {
		stall := endWatch()
		if result.Late && stall != LateTimers {
			result = Result{Start: start, Took: result.Took, Err: context.DeadlineExceeded}
		}
		result.Overloaded = slow && stall != NoStall
	}
	record(result)
}

func requestHTTP(ctx context.Context, options Options, deadline time.Time) (string, error) {
	conn, err := options.Dial(ctx, "tcp", options.Address)
	if err != nil {
		return "", cmp.Or(ctx.Err(), err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	server, err := get(conn, options.Address)
	switch {
	case time.Now().After(deadline) && retransmitted(conn):
		return "", context.DeadlineExceeded
	case err != nil:
		return "", cmp.Or(ctx.Err(), err)
	}
	return server, nil
}

// get does without http.Transport, whose three goroutines per connection are expensive to emulate.
func get(conn net.Conn, host string) (string, error) {
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: "+host+"\r\nConnection: close\r\n\r\n"); err != nil {
		return "", err
	}
	response, err := http.ReadResponse(bufio.NewReaderSize(conn, 512), nil)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<16))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return "", err
	}
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("response status %s", response.Status)
	}
	return strings.TrimSpace(string(body)), nil
}

func requestUDP(ctx context.Context, options Options) (string, error) {
	conn, err := options.Dial(ctx, "udp", options.Address)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return "", err
		}
	}
	if _, err := conn.Write([]byte("who")); err != nil {
		return "", err
	}
	answer := make([]byte, 512)
	n, err := conn.Read(answer)
	return strings.TrimSpace(string(answer[:n])), err
}

// Results returns the completed requests that started in [from, to), sorted by start time.
func (r *Recorder) Results(from, to time.Time) []Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	var results []Result
	for _, result := range r.results {
		if !result.Start.Before(from) && result.Start.Before(to) {
			results = append(results, result)
		}
	}
	return sorted(results)
}

// Await is Results after the running requests have completed or timed out. Lost requests complete
// last, so a summary of Results can omit them while the recorder runs.
func (r *Recorder) Await(from, to time.Time) []Result {
	r.mu.Lock()
	pending := slices.Collect(maps.Keys(r.pending))
	r.mu.Unlock()
	for _, recorded := range pending {
		<-recorded
	}
	return r.Results(from, to)
}

// SerialClient sends one request at a time, so that only the scheduler determines which server
// answers.
type SerialClient struct {
	// Address, Network, Timeout and Dial are as in Options.
	Address, Network string
	Timeout          time.Duration
	Dial             Dial
}

// Send sends the given number of requests and summarizes them.
func (a *SerialClient) Send(ctx context.Context, requests int) Summary {
	return Summarize(Serially(ctx, Options{Address: a.Address, Network: a.Network, Timeout: a.Timeout, Dial: a.Dial}, requests))
}

// Serially sends the given number of requests, each after the previous one has completed.
func Serially(ctx context.Context, options Options, requests int) []Result {
	r := &Recorder{options: options}
	for range requests {
		r.request(ctx)
	}
	return r.results
}
