// Package export serves the data of package telemetry: Handler as JSON for kubectl lvs, and Collector as
// Prometheus metrics. Both read a Source only when they receive a request.
package export

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// requestTimeout is below Prometheus's default scrape timeout of 10 s.
	requestTimeout = 8 * time.Second
	// maxRequests limits concurrent requests, and with them the sockets that probes open.
	maxRequests = 8
)

// Source is a director or an agent.
type Source interface {
	// Ports lists the sorted ports of a VIP, or of all VIPs for the zero Addr. It does no I/O, and
	// the caller owns the result.
	Ports(vip netip.Addr) []telemetry.Port
	// Measure sets the Traffic of the ports and of the servers that they list.
	Measure(context.Context, []telemetry.Port) error
	// Probe sends packets to a port's VIP and servers, and to no other address.
	Probe(context.Context, telemetry.Port, telemetry.Senders) (telemetry.Probe, error)
}

// Handler serves telemetry.PortsPath and telemetry.ProbePath, and passes other requests to next. It rejects
// clients on other hosts, so remote access requires the API server's pods/portforward permission.
func Handler(source Source, next http.Handler) http.Handler {
	h := handler{source: source, slots: make(chan struct{}, maxRequests)}
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.Handle("GET "+telemetry.PortsPath, h.serve(h.ports))
	mux.Handle("POST "+telemetry.ProbePath, h.serve(h.probe))
	return mux
}

// CapacityHandler is like Handler for telemetry.CapacityPath.
func CapacityHandler(read func() (telemetry.Capacity, error), next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.Handle("GET "+telemetry.CapacityPath, handler{slots: make(chan struct{}, 1)}.serve(func(*http.Request) (any, int, error) {
		capacity, err := read()
		return capacity, http.StatusInternalServerError, err
	}))
	return mux
}

// EgressHandler is like Handler for telemetry.EgressPath.
func EgressHandler(test func(context.Context, netip.Addr) (telemetry.Egress, error), next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.Handle("POST "+telemetry.EgressPath, handler{slots: make(chan struct{}, maxRequests)}.serve(func(r *http.Request) (any, int, error) {
		vip, err := netip.ParseAddr(r.URL.Query().Get("vip"))
		if err != nil {
			return nil, http.StatusBadRequest, err
		}
		result, err := test(r.Context(), vip)
		return result, http.StatusInternalServerError, err
	}))
	return mux
}

type handler struct {
	source Source
	slots  chan struct{}
}

// serve encodes the result of read. The status code applies if read returns an error.
func (h handler) serve(read func(*http.Request) (result any, status int, err error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if rejectRemote(w, r) {
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		select {
		case h.slots <- struct{}{}:
			defer func() { <-h.slots }()
		case <-ctx.Done():
			http.Error(w, "too many concurrent requests", http.StatusServiceUnavailable)
			return
		}
		result, status, err := read(r.WithContext(ctx))
		if err != nil {
			http.Error(w, err.Error(), status)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // An error means that the client has disconnected.
	}
}

func (h handler) ports(r *http.Request) (any, int, error) {
	var vip netip.Addr
	if err := vip.UnmarshalText([]byte(r.URL.Query().Get("vip"))); err != nil {
		return nil, http.StatusBadRequest, err
	}
	ports := h.source.Ports(vip)
	return ports, http.StatusInternalServerError, h.source.Measure(r.Context(), ports)
}

func (h handler) probe(r *http.Request) (any, int, error) {
	target, err := telemetry.ParseTarget(r.URL.Query().Get("target"))
	if err != nil {
		return nil, http.StatusBadRequest, err
	}
	senders, err := telemetry.ParseSenders(r.URL.Query())
	if err != nil {
		return nil, http.StatusBadRequest, err
	}
	ports := h.source.Ports(target.VIP)
	i := slices.IndexFunc(ports, func(p telemetry.Port) bool { return p.Target == target })
	if i < 0 {
		return nil, http.StatusConflict, fmt.Errorf("%s is not configured on this node", target)
	}
	result, err := h.source.Probe(r.Context(), ports[i], senders)
	return result, http.StatusInternalServerError, err
}
