package controlplane

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// server is an API server without anonymous access.
type server struct {
	listener           *httptest.Server
	endpoint           netip.AddrPort
	authority          []byte
	unready, contacted atomic.Bool
}

func startServer(t *testing.T, name string) *server {
	t.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKey(name, nil, nil)
	pair, pairErr := tls.X509KeyPair(chain, key)
	if err := errors.Join(err, pairErr); err != nil {
		t.Fatal(err)
	}
	s := &server{authority: chain}
	listener := httptest.NewUnstartedServer(s)
	listener.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.endpoint = netip.MustParseAddrPort(listener.Listener.Addr().String())
	s.listener = listener
	listener.StartTLS()
	t.Cleanup(listener.Close)
	return s
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.contacted.Store(true)
	switch {
	case r.Header.Get("Authorization") != "Bearer secret":
		w.WriteHeader(http.StatusUnauthorized)
	case s.unready.Load():
		w.WriteHeader(http.StatusInternalServerError)
	case r.URL.Path == "/watch":
		w.Header().Set("Server", s.endpoint.String())
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
}

func trusting(servers ...*server) *rest.Config {
	config := &rest.Config{Host: "https://" + servers[0].endpoint.String(), BearerToken: "secret"}
	for _, s := range servers {
		config.CAData = append(config.CAData, s.authority...)
	}
	return config
}

func TestCredentialsGoOnlyToVerifiedServers(t *testing.T) {
	genuine, foreign, kubelet := startServer(t, serverName), startServer(t, serverName), startServer(t, "node-1")
	insecure := &rest.Config{BearerToken: "secret", TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	for name, tc := range map[string]struct {
		config *rest.Config
		server *server
	}{
		"an API server":     {trusting(genuine), genuine},
		"another authority": {trusting(genuine), foreign},
		"another name":      {trusting(kubelet), kubelet},
		"no verification":   {insecure, foreign},
	} {
		_, err := NewReadiness(tc.config).Check(t.Context(), health.Target{Addr: tc.server.endpoint.Addr(), Port: tc.server.endpoint.Port()})
		if want := tc.server == genuine; (err == nil) != want || tc.server.contacted.Load() != want {
			t.Errorf("%s: got %v, and contacted = %t", name, err, tc.server.contacted.Load())
		}
	}
}

// With intervals of an hour, only the end of the connection can cause the further attempts.
func TestAStoppedServerIsDownAtOnce(t *testing.T) {
	s, changed := startServer(t, serverName), make(chan struct{}, 2)
	scheduler := health.NewScheduler(health.Options{
		Checkers: health.Checkers{health.APIServer: NewReadiness(trusting(s))},
		OnChange: func(string) { changed <- struct{}{} }, Jitter: func() float64 { return 0 },
	})
	defer scheduler.Close()
	probe := health.Probe{
		Target:   health.Target{Type: health.APIServer, Addr: s.endpoint.Addr(), Port: s.endpoint.Port()},
		Schedule: health.Schedule{Interval: time.Hour, Timeout: time.Minute, RetryInterval: time.Hour, FailureThreshold: 2, SuccessThreshold: 1},
	}
	scheduler.SetFor("a", []health.Probe{probe})
	for _, want := range []health.Status{health.Up, health.Down} {
		select {
		case <-changed:
		case <-time.After(20 * time.Second):
		}
		if report := scheduler.Report(probe); report.Status != want {
			t.Fatalf("got %+v, want %s", report, want)
		}
		s.listener.Close()
	}
}

func TestAServerThatClosesAConnectionStillPasses(t *testing.T) {
	s, ended := startServer(t, serverName), make(chan netip.AddrPort, 2)
	readiness := NewReadiness(trusting(s))
	readiness.OnDisconnect(func(server netip.AddrPort) { ended <- server })
	for range 2 {
		if _, err := readiness.Check(t.Context(), health.Target{Addr: s.endpoint.Addr(), Port: s.endpoint.Port()}); err != nil || len(ended) > 0 {
			t.Fatalf("got %v, and %d connections have ended", err, len(ended))
		}
		s.listener.CloseClientConnections()
		select {
		case got := <-ended:
			if got != s.endpoint {
				t.Errorf("the connection to %s ended, want %s", got, s.endpoint)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("the end of the connection was not reported")
		}
	}
}

func TestRouterPrefersTheOwnServerAndThenOtherNodes(t *testing.T) {
	own, other, service := startServer(t, serverName), startServer(t, serverName), startServer(t, serverName)
	config, dir := trusting(service, own, other), t.TempDir()
	writeErr := os.WriteFile(filepath.Join(dir, "api-servers"), []byte(other.endpoint.String()), 0o600)
	router, routerErr := NewRouter(config, Options{VIP: own.endpoint, StateDir: dir, Log: slog.New(slog.DiscardHandler)})
	client, err := rest.HTTPClientFor(config)
	if err := errors.Join(writeErr, routerErr, err); err != nil {
		t.Fatal(err)
	}
	client.Timeout = 30 * time.Second
	order := []*server{own, other, service, own}
	for i, want := range order[:3] {
		watch, err := client.Get(config.Host + "/watch")
		if err != nil {
			t.Fatal(err)
		}
		if got := watch.Header.Get("Server"); got != want.endpoint.String() {
			t.Errorf("step %d: the request reached %s, want %s", i, got, want.endpoint)
		}
		want.unready.Store(want != service)
		order[i+1].unready.Store(false)
		router.Choose(t.Context())
		if _, err := io.ReadAll(watch.Body); errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("step %d: the watch stayed on the previous server", i)
		}
		_ = watch.Body.Close()
	}
}

// listHook calls a function instead of listing.
type listHook struct {
	client.Reader
	called func()
}

func (l listHook) List(context.Context, client.ObjectList, ...client.ListOption) error {
	l.called()
	return nil
}

func TestAWorkerLearnsTheControlPlaneNodes(t *testing.T) {
	own, service := startServer(t, serverName), startServer(t, serverName)
	own.unready.Store(true)
	router, err := NewRouter(trusting(service, own), Options{VIP: own.endpoint, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	router.Run(ctx, listHook{called: cancel})
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Error("the nodes were never listed")
	}
}
