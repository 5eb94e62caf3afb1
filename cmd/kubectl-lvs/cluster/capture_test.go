package cluster

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
	"github.com/lvs-operator/lvs-operator/internal/telemetry/export"
)

type withoutPorts struct{ export.Source }

func (withoutPorts) Ports(netip.Addr) []telemetry.Port { return nil }

// tracing returns a function that traces through a handler.
func tracing(t *testing.T, handler http.Handler) func(ctx context.Context, vip string, during func(int)) (*telemetry.Trace, []string) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c := &Client{tunnel: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}}}
	pod := corev1.Pod{Spec: corev1.PodSpec{NodeName: "lb-1"}, Status: corev1.PodStatus{Phase: corev1.PodRunning}}
	pod.Name = "director"
	pod.Labels = map[string]string{"app.kubernetes.io/component": Director}
	from := Reporter{Director, "lb-1"}
	return func(ctx context.Context, vip string, during func(int)) (*telemetry.Trace, []string) {
		q := telemetry.TraceQuery{Target: telemetry.Target{VIP: netip.MustParseAddr(vip), Port: 80, Protocol: "TCP"}, ClientPort: 40000}
		traces, gaps := c.Trace(ctx, &State{SeesPods: true, Pods: []corev1.Pod{pod}}, []Reporter{from}, q, during)
		return traces[from], gaps
	}
}

func TestTrace(t *testing.T) {
	const vip = "192.0.2.1"
	var running atomic.Int32
	ended := make(chan struct{}, 10)
	handler := export.TraceHandler(export.Tracer{
		Source: withoutPorts{},
		HasVIP: func(addr netip.Addr) bool { return addr.String() == vip },
		Capture: func(ctx context.Context, _ telemetry.TraceQuery, _ []netip.Addr, started func()) (telemetry.Trace, error) {
			running.Add(1)
			started()
			<-ctx.Done()
			running.Add(-1)
			ended <- struct{}{}
			return telemetry.Trace{MoreFlows: true}, nil
		},
	}, http.NotFoundHandler())
	trace := tracing(t, handler)
	wantRefusal := func(want string) func(*telemetry.Trace, []string) {
		return func(got *telemetry.Trace, gaps []string) {
			if diff := cmp.Diff([]string{"the director on lb-1 " + want}, gaps); got != nil || diff != "" {
				t.Errorf("got the trace %v, and gaps (-want +got):\n%s", got, diff)
			}
		}
	}

	var nest func(depth int32)
	nest = func(depth int32) {
		if got := running.Load(); got != depth {
			t.Errorf("%d captures run, want %d", got, depth)
		}
		if depth == 4 {
			wantRefusal("refuses to trace: 4 traces are running, which is the limit")(trace(t.Context(), vip, func(int) {}))
			return
		}
		got, gaps := trace(t.Context(), vip, func(int) { nest(depth + 1) })
		if diff := cmp.Diff(&telemetry.Trace{MoreFlows: true}, got); diff != "" {
			t.Fatalf("gaps %q, trace (-want +got):\n%s", gaps, diff)
		}
		<-ended
	}
	nest(0)

	wantRefusal("refuses to trace: 192.0.2.2 is not configured on this node")(trace(t.Context(), "192.0.2.2", func(int) {}))
	wantRefusal("refuses to trace: 404 page not found")(tracing(t, http.NotFoundHandler())(t.Context(), vip, func(int) {}))

	// An interrupted plugin ends the capture.
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	trace(ctx, vip, func(int) {
		interrupt()
		<-ended
	})

	remote := httptest.NewRecorder()
	handler.ServeHTTP(remote, httptest.NewRequest(http.MethodPost, telemetry.TracePath, nil))
	if remote.Code != http.StatusForbidden {
		t.Errorf("a remote client got the status %d", remote.Code)
	}
}
