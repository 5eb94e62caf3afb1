package export

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// maxTraces limits concurrent traces, because the filters of each run for every packet of the node.
const maxTraces = 4

// Tracer is what TraceHandler needs.
type Tracer struct {
	Source Source
	// HasVIP reports further VIPs that may be traced, besides those of Source. It may be nil.
	HasVIP func(netip.Addr) bool
	// Capture calls started, and then captures until its context ends. It fails only before that call.
	Capture func(ctx context.Context, q telemetry.TraceQuery, servers []netip.Addr, started func()) (telemetry.Trace, error)
}

// TraceHandler is like Handler for telemetry.TracePath.
func TraceHandler(tracer Tracer, next http.Handler) http.Handler {
	slots := make(chan struct{}, maxTraces)
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.HandleFunc("POST "+telemetry.TracePath, func(w http.ResponseWriter, r *http.Request) {
		if rejectRemote(w, r) {
			return
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			http.Error(w, fmt.Sprintf("%d traces are running, which is the limit", maxTraces), http.StatusTooManyRequests)
			return
		}
		if status, err := tracer.serve(w, r); err != nil {
			http.Error(w, err.Error(), status)
		}
	})
	return mux
}

// serve writes nothing if it returns an error.
func (t Tracer) serve(w http.ResponseWriter, r *http.Request) (status int, err error) {
	q, err := telemetry.ParseTraceQuery(r.URL.Query())
	if err != nil {
		return http.StatusBadRequest, err
	}
	servers, configured := t.serversOf(q.Target.VIP)
	if !configured {
		return http.StatusConflict, fmt.Errorf("%s is not configured on this node", q.Target.VIP)
	}
	control := http.NewResponseController(w)
	if err := control.EnableFullDuplex(); err != nil {
		return http.StatusInternalServerError, err
	}
	if err := control.SetReadDeadline(time.Now().Add(telemetry.MaxTraceDuration)); err != nil {
		return http.StatusInternalServerError, err
	}
	ctx, stop := context.WithCancel(r.Context())
	defer stop()
	aborted := make(chan error, 1)
	trace, err := t.Capture(ctx, q, servers, func() {
		w.Header().Set("Content-Type", "application/json")
		_ = control.Flush() // If the client has disconnected, the read fails too.
		go func() {
			defer stop()
			_, err := io.Copy(io.Discard, io.LimitReader(r.Body, 1))
			aborted <- err
		}()
	})
	if err != nil {
		return http.StatusInternalServerError, err
	}
	if <-aborted != nil {
		trace.Truncated = true
	}
	_ = json.NewEncoder(w).Encode(trace) // An error means that the client has disconnected.
	return http.StatusOK, nil
}

// serversOf covers all ports of a VIP, because an agent lists a range only by its first port.
func (t Tracer) serversOf(vip netip.Addr) (servers []netip.Addr, configured bool) {
	ports := t.Source.Ports(vip)
	for i := range ports {
		for j := range ports[i].Servers {
			servers = append(servers, ports[i].Servers[j].Address.Addr())
		}
	}
	hasVIP := t.HasVIP != nil && t.HasVIP(vip)
	return servers, len(ports) > 0 || hasVIP
}

// rejectRemote responds to a client on another host, and reports whether it did.
func rejectRemote(w http.ResponseWriter, r *http.Request) bool {
	if peer, err := netip.ParseAddrPort(r.RemoteAddr); err == nil && peer.Addr().IsLoopback() {
		return false
	}
	http.Error(w, "live data is available only on the loopback interface", http.StatusForbidden)
	return true
}
