// Package dashboard serves the page of kubectl lvs dashboard. Start with Serve. The files in page/
// poll JSON endpoints, and the cluster is read only while a browser does so.
package dashboard

import (
	"context"
	"crypto/rand"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

//go:embed page
var embedded embed.FS

const (
	// The last directive makes the browser refuse to parse a string as HTML.
	contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
	// maxAge lets several browser tabs share one reading of the cluster.
	maxAge = time.Second
)

// Source reads the cluster.
type Source struct {
	Overview func(context.Context) (*overview.Overview, error)
	Why      func(context.Context, diagnose.Query) (diagnose.Report, error)
	Clients  func(context.Context, diagnose.Query) (telemetry.Clients, error)
	Objects  client.Reader
}

// Serve serves the page on 127.0.0.1 until ctx ends, and passes its URL to ready. The URL has a
// random path, which keeps other local users and other web sites from using the user's permissions.
func Serve(ctx context.Context, port uint16, source Source, ready func(url string)) error {
	page, err := fs.Sub(embedded, "page")
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return err
	}
	prefix := "/" + strings.ToLower(rand.Text()) + "/"
	h := &handler{source: source}
	mux := http.NewServeMux()
	mux.Handle("GET "+prefix, http.StripPrefix(prefix, http.FileServerFS(page)))
	mux.Handle("GET "+prefix+"overview", serveJSON(h.overview))
	mux.Handle("GET "+prefix+"why", servePort(source.Why))
	mux.Handle("GET "+prefix+"clients", servePort(source.Clients))
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		w.Header().Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	ready("http://" + listener.Addr().String() + prefix)
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func serveJSON(read func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := read(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // An error means that the browser has disconnected.
	}
}

// snapshot is the response of the overview endpoint.
type snapshot struct {
	*overview.Overview
	Takeovers []takeover `json:"takeovers"`
}

type handler struct {
	source Source

	mu   sync.Mutex
	last snapshot
	// expires is the time from which a request reads the cluster again.
	expires time.Time
}

func (h *handler) overview(r *http.Request) (any, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().Before(h.expires) {
		return h.last, nil
	}
	o, err := h.source.Overview(r.Context())
	// A browser that disconnects leaves an incomplete reading, which the next request must not get.
	if err := errors.Join(err, r.Context().Err()); err != nil {
		return nil, err
	}
	o.AddRates(h.last.Overview)
	for i := range o.Directors {
		o.Directors[i].Ports = nil // The page shows only the combined view.
	}
	h.last = snapshot{o, recentTakeovers(r.Context(), h.source.Objects)}
	h.expires = o.Time.Add(maxAge)
	if pause := cluster.ExtraPause(len(o.Responses)); pause > 0 {
		h.expires = time.Now().Add(maxAge + pause)
	}
	return h.last, nil
}

// servePort serves the result of read for the port that a request names.
func servePort[T any](read func(context.Context, diagnose.Query) (T, error)) http.HandlerFunc {
	return serveJSON(func(r *http.Request) (any, error) {
		query := r.URL.Query()
		target, err := telemetry.ParseTarget(query.Get("target"))
		if err != nil {
			return nil, err
		}
		return read(r.Context(), diagnose.Query{Namespace: query.Get("namespace"), VirtualServer: query.Get("name"), Target: target})
	})
}
