package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// captureTimeout applies to the start of a capture, and again to its result.
const captureTimeout = 10 * time.Second

var errCaptureTimeout = fmt.Errorf("did not respond within %s", captureTimeout)

// Trace has all reporters capture packets while the function during runs. It passes the number of those that do.
func (c *Client) Trace(
	ctx context.Context, s *State, from []Reporter, q telemetry.TraceQuery, during func(capturing int),
) (traces map[Reporter]*telemetry.Trace, gaps []string) {
	captures := make([]capture, len(from))
	var wg sync.WaitGroup
	for i, reporter := range from {
		wg.Go(func() {
			captures[i].err = captures[i].start(ctx, c.tunnel, s.Pod(reporter.Component, reporter.Node), q)
		})
	}
	wg.Wait()
	var running []*capture
	for i := range captures {
		if captures[i].err == nil {
			running = append(running, &captures[i])
		}
	}
	during(len(running))
	for _, capture := range running {
		wg.Go(func() { capture.err = capture.finish() })
	}
	wg.Wait()
	traces = map[Reporter]*telemetry.Trace{}
	failures := map[Reporter]error{}
	for i, reporter := range from {
		switch err := captures[i].err; {
		case err == nil:
			traces[reporter] = &captures[i].trace
		case s.SeesPods: // Otherwise State.Gaps has the reason.
			failures[reporter] = err
		}
	}
	return traces, c.gapsOf(failures)
}

// capture is one request for telemetry.TracePath. Its errors are phrased to follow the reporter's name.
type capture struct {
	requestBody *io.PipeWriter
	response    *http.Response
	cancel      context.CancelCauseFunc

	trace telemetry.Trace
	err   error
}

// start returns once the pod captures. The caller must then call finish.
func (c *capture) start(ctx context.Context, tunnel http.RoundTripper, pod *corev1.Pod, q telemetry.TraceQuery) (err error) {
	if pod == nil {
		return errors.New("is not running")
	}
	ctx, c.cancel = context.WithCancelCause(ctx)
	timeout := time.AfterFunc(captureTimeout, func() { c.cancel(errCaptureTimeout) })
	defer func() {
		timeout.Stop()
		if err != nil {
			c.cancel(err)
		}
	}()
	var body *io.PipeReader
	body, c.requestBody = io.Pipe()
	context.AfterFunc(ctx, func() { _ = c.requestBody.Close() })
	address := url.URL{Scheme: "http", Host: fmt.Sprintf("%s:%d", pod.Name, healthPort(pod)), Path: telemetry.TracePath}
	address.RawQuery = q.Values().Encode()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address.String(), body)
	if err != nil {
		return err
	}
	// To reuse the connection, a server would wait for the end of the body before it refuses the request.
	request.Close = true
	c.response, err = tunnel.RoundTrip(request)
	switch {
	case errors.Is(err, errCaptureTimeout):
		return errCaptureTimeout
	case err != nil:
		return fmt.Errorf("%w: %w", errNoResponse, err)
	case c.response.StatusCode == http.StatusOK:
		return nil
	}
	defer func() { _ = c.response.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(c.response.Body, 300)) // The refusal counts without its reason too.
	return fmt.Errorf("refuses to trace: %s", strings.TrimSpace(string(text)))
}

func (c *capture) finish() error {
	timeout := time.AfterFunc(captureTimeout, func() { c.cancel(errCaptureTimeout) })
	defer timeout.Stop()
	defer c.cancel(nil)
	defer func() { _ = c.response.Body.Close() }()
	_ = c.requestBody.Close()
	if err := json.NewDecoder(io.LimitReader(c.response.Body, maxResponseBytes)).Decode(&c.trace); err != nil {
		return fmt.Errorf("sent no trace: %w", err)
	}
	return nil
}
