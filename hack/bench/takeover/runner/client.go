package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// The lines that the client prints when its connections are open, and when it has recovered.
const (
	clientReady     = "ready"
	clientRecovered = "recovered"
)

// requestInterval is the time between requests on each open connection.
const requestInterval = time.Second

// runClient keeps connections open and opens new ones at a steady rate. A line on stdin marks the time
// of the event. When stdin is closed, runClient stops the load and prints a plan.Result.
func runClient(ctx context.Context, event plan.Event, stdin io.Reader, stdout io.Writer) error {
	var dialer net.Dialer
	options := load.Options{Address: plan.VIP + ":80", Network: "tcp", Rate: plan.Rate, Dial: dialer.DialContext}
	held, err := load.Hold(ctx, options, plan.OpenConnections)
	if err != nil {
		return err
	}
	defer func() { _ = held.Close() }()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	recorder, wait := load.Start(loading, options)
	var moves moveTracker
	go moves.watch(loading)
	lost := held.StartProbing(loading, requestInterval, plan.OpenTimeout)
	if _, err := fmt.Fprintln(stdout, clientReady); err != nil {
		return err
	}
	lines := bufio.NewReader(stdin)
	if _, err := lines.ReadString('\n'); err != nil {
		return fmt.Errorf("waiting for the event: %w", err)
	}
	at := time.Now()
	recovering := make(chan error, 1)
	go func() {
		awaitRecovery(loading, event, at, recorder, &moves)
		_, err := fmt.Fprintln(stdout, clientRecovered)
		recovering <- err
	}()
	if _, err := lines.ReadString('\n'); !errors.Is(err, io.EOF) {
		return fmt.Errorf("waiting for the end of the input: %w", err)
	}
	end := time.Now()
	stop()
	wait()
	if err := <-recovering; err != nil {
		return fmt.Errorf("reporting the recovery: %w", err)
	}
	sum := load.Summarize(recorder.Results(at.Add(-plan.LeadTime), end))
	before, after := moves.split(at)
	return json.NewEncoder(stdout).Encode(plan.Result{
		Requests: sum.Requests, Failed: sum.Failed, CountedMs: (plan.LeadTime + end.Sub(at)).Milliseconds(),
		OutageMs: sum.Outage.Milliseconds(), FailingMs: sum.Failing.Milliseconds(),
		OpenConnections: plan.OpenConnections, Survived: plan.OpenConnections - len(lost()),
		Moves: after, MovedBefore: before, Errors: sum.Errors,
	})
}
