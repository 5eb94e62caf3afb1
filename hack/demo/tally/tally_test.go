package tally

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/load"
)

// stall outlasts the timeout, and the second after which TCP retransmits a SYN.
const stall = 1500 * time.Millisecond

func TestOnlyLostAndRefusedRequestsFail(t *testing.T) {
	type outcome struct{ Failed, Late, Overloaded bool }
	for name, tc := range map[string]struct {
		// before runs before the client starts, and after when its first requests have stalled.
		before func(*testing.T, net.Listener)
		after  func(*httptest.Server)
		stall  load.Stall
		want   outcome
	}{
		"a late answer":                    {after: (*httptest.Server).Start, stall: load.LateTimers, want: outcome{Late: true, Overloaded: true}},
		"a late answer with busy CPUs":     {after: (*httptest.Server).Start, stall: load.BusyCPUs, want: outcome{Failed: true, Overloaded: true}},
		"a late answer on an idle machine": {after: (*httptest.Server).Start, want: outcome{Failed: true}},
		"a lost SYN":                       {before: fillBacklog, after: (*httptest.Server).Start, stall: load.LateTimers, want: outcome{Failed: true, Overloaded: true}},
		"no answer":                        {stall: load.LateTimers, want: outcome{Failed: true, Overloaded: true}},
		"a refusal":                        {before: func(_ *testing.T, l net.Listener) { _ = l.Close() }, stall: load.LateTimers, want: outcome{Failed: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			defer server.Close()
			if tc.before != nil {
				tc.before(t, server.Listener)
			}
			recorder := startBriefly(t, server.Listener.Addr().String(), tc.stall)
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
			if diff := cmp.Diff(tc.want, outcome{Failed: sum.Failed == 1, Late: sum.Late == 1, Overloaded: sum.Overloaded == 1}); diff != "" {
				t.Errorf("%+v (-want +got):\n%s", results[0], diff)
			}
		})
	}
}

func TestTrialReportsALossAndLowersTheRateOnlyUnderOverload(t *testing.T) {
	for name, tc := range map[string]struct {
		watch func() func() load.Stall
		rate  int
	}{"not watched": {nil, 25}, "idle": {always(load.NoStall), 25}, "busy": {always(load.BusyCPUs), 6}} {
		synctest.Test(t, func(t *testing.T) {
			got := Client{Address: "192.0.2.1:80", WatchForStalls: tc.watch, Dial: losingTheFirstSYN()}.Try(t.Context())
			if got.Rate != tc.rate || got.Summary.Requests != 50 || got.Summary.Failed != 1 {
				t.Errorf("%s: got %+v, want the rate %d, and 1 failure in 50 requests", name, got, tc.rate)
			}
		})
	}
}

// losingTheFirstSYN dials a server that answers after 10 ms.
func losingTheFirstSYN() load.Dial {
	dials := 0
	return func(context.Context, string, string) (net.Conn, error) {
		if dials++; dials == 1 {
			time.Sleep(stall)
		}
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			_, _ = http.ReadRequest(bufio.NewReader(far))
			time.Sleep(10 * time.Millisecond)
			_, _ = io.WriteString(far, "HTTP/1.1 200 OK\r\n\r\n")
		}()
		return near, nil
	}
}

func always(seen load.Stall) func() func() load.Stall {
	return func() func() load.Stall { return func() load.Stall { return seen } }
}

// startBriefly runs the client until its first request dials.
func startBriefly(t *testing.T, address string, seen load.Stall) *load.Recorder {
	ctx, stop := context.WithCancel(t.Context())
	recorder, wait := Client{Address: address, WatchForStalls: always(seen), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		stop()
		return new(net.Dialer).DialContext(ctx, network, address)
	}}.Start(ctx, 5)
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
