package app

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/webhook"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// nodeKernel is a kernel that the test never calls.
type nodeKernel struct{ director.NodeKernel }

func (nodeKernel) Egress(context.Context) ([]netstate.EgressReturn, error)    { return nil, nil }
func (nodeKernel) SetTranslation(context.Context, netstate.Translation) error { return nil }

// newIdleCluster has a director, but no API server.
func newIdleCluster(log *slog.Logger) *cluster {
	c := &cluster{changed: wakeup.NewSet[netstate.Key](), siteChanged: wakeup.NewSignal()}
	c.webhook = webhook.New("lb-1", notified{c}, notify.New(log))
	c.director = director.New(director.Config{Kernel: nodeKernel{}, Cluster: c, Listener: c, Log: log})
	c.plans = c.director.Plans
	return c
}

func TestHealthEndpoints(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	idle := newIdleCluster(log).director
	joined := newIdleCluster(log).director
	joined.Join(state.Pool{Name: "default"})
	for name, tc := range map[string]struct {
		director *director.Director
		method   string
		path     string
		want     int
		wantBody string
	}{
		"alive":                                 {idle, http.MethodGet, "/healthz", http.StatusOK, "ok"},
		"not ready before a pool":               {idle, http.MethodGet, "/readyz", http.StatusServiceUnavailable, "DirectorPool"},
		"not ready before the node is prepared": {joined, http.MethodGet, "/readyz", http.StatusServiceUnavailable, "not been prepared"},
		"alive before the node is prepared":     {joined, http.MethodGet, "/healthz", http.StatusOK, "ok"},
		"another path":                          {idle, http.MethodGet, "/", http.StatusNotFound, ""},
		"POST is not allowed":                   {idle, http.MethodPost, "/healthz", http.StatusMethodNotAllowed, ""},
	} {
		t.Run(name, func(t *testing.T) {
			recorder := httptest.NewRecorder()
			healthHandler(tc.director).ServeHTTP(recorder, httptest.NewRequestWithContext(t.Context(), tc.method, tc.path, nil))
			if recorder.Code != tc.want || !strings.Contains(recorder.Body.String(), tc.wantBody) {
				t.Errorf("%d %q", recorder.Code, recorder.Body.String())
			}
		})
	}
}

func TestDispatchDeliversEachChangedKeyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newIdleCluster(slog.New(slog.DiscardHandler))
		go c.director.Plans.Run(t.Context()) // Stops the worker when the test ends.
		const vips = 10000
		for range 3 {
			c.changed.Add(netstate.Key{})
			for i := range vips {
				c.changed.Add(netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})})
			}
		}
		sites, servers, own, terms := make(chan keyEvent, 3), make(chan keyEvent, 3*vips), make(chan keyEvent, 3), make(chan keyEvent, 3)
		go c.dispatchChanges(t.Context(), sites, servers, own, terms)
		synctest.Wait()
		if len(sites) != 0 || len(servers) != vips || len(own) != 1 || len(terms) != 1 {
			t.Errorf("events: %d sites, %d servers, %d own, %d terms; want 0, %d, 1, 1", len(sites), len(servers), len(own), len(terms), vips)
		}
		seen := map[netstate.Key]bool{}
		for len(servers) > 0 {
			seen[(<-servers).Object] = true
		}
		if len(seen) != vips {
			t.Errorf("got %d distinct VIPs, want %d", len(seen), vips)
		}
	})
}

func TestServeRequiresNetRaw(t *testing.T) {
	// Capabilities belong to a thread, and this one ends with the test.
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capset(&header, &data[0]); err != nil {
		t.Fatal(err)
	}
	if err := serve(t.Context(), options{}, io.Discard); err == nil || !strings.Contains(err.Error(), "NET_RAW") {
		t.Errorf("serve() = %v, want an error that names NET_RAW", err)
	}
}
