package tally

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/load"
)

// stall outlasts the timeout, and the second after which TCP retransmits a SYN.
const stall = 1500 * time.Millisecond

func TestOnlyLostAndRefusedRequestsFail(t *testing.T) {
	type outcome struct{ Failed, Late bool }
	for name, tc := range map[string]struct {
		// before runs before the client starts, and after when its first requests have stalled.
		before func(*testing.T, net.Listener)
		after  func(*httptest.Server)
		want   outcome
	}{
		"a late answer": {after: (*httptest.Server).Start, want: outcome{Late: true}},
		"a lost SYN":    {before: fillBacklog, after: (*httptest.Server).Start, want: outcome{Failed: true}},
		"no answer":     {want: outcome{Failed: true}},
		"a refusal":     {before: func(_ *testing.T, l net.Listener) { _ = l.Close() }, want: outcome{Failed: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			defer server.Close()
			if tc.before != nil {
				tc.before(t, server.Listener)
			}
			recorder := startBriefly(t, server.Listener.Addr().String())
			if tc.after != nil {
				var later sync.WaitGroup
				defer later.Wait()
				later.Go(func() { time.Sleep(stall); tc.after(server) })
			}
			results := recorder.Await(time.Time{}, time.Now())
			if len(results) == 0 {
				t.Fatal("the running request is missing from the results")
			}
			sum := load.Summarize(results[:1])
			if diff := cmp.Diff(tc.want, outcome{Failed: sum.Failed == 1, Late: sum.Late == 1}); diff != "" {
				t.Errorf("%+v (-want +got):\n%s", results[0], diff)
			}
		})
	}
}

// startBriefly runs the client until its first request dials.
func startBriefly(t *testing.T, address string) *load.Recorder {
	ctx, stop := context.WithCancel(t.Context())
	recorder, wait := Start(ctx, address, 5, func(ctx context.Context, network, address string) (net.Conn, error) {
		stop()
		return new(net.Dialer).DialContext(ctx, network, address)
	})
	t.Cleanup(wait)
	<-ctx.Done()
	return recorder
}

// fillBacklog makes the kernel drop SYNs until the listener accepts a connection.
func fillBacklog(t *testing.T, listener net.Listener) {
	t.Helper()
	raw, err := listener.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if controlErr := raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), 0) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
}
