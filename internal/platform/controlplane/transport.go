package controlplane

import (
	"context"
	"io"
	"net/http"
	"time"
)

// transport sends each request to the Router's current endpoint.
type transport struct {
	router *Router
	next   http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	via := t.router.current.Load()
	ctx, cancel := context.WithCancel(request.Context())
	stop := via.onLeave(cancel)
	release := func() {
		stop()
		cancel()
	}
	request = request.Clone(ctx)
	request.URL.Host = via.endpoint
	request.Host = via.endpoint
	// A server that has lost etcd does not answer at all.
	slow := time.AfterFunc(minInterval, t.router.failed.Notify)
	response, err := t.next.RoundTrip(request)
	slow.Stop()
	if err != nil || response.StatusCode >= http.StatusInternalServerError {
		t.router.failed.Notify()
	}
	if err != nil {
		release()
		return nil, err
	}
	response.Body = body{response.Body, release}
	return response, nil
}

// WrappedRoundTripper lets client-go find the transport's connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

type body struct {
	io.ReadCloser
	release func()
}

// Close implements io.Closer.
func (b body) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}
