package dashboard

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// markup returns text that would create an element if the page parsed it.
func markup(field string) string { return `<img src="` + field + `">` }

type oneEvent struct{ client.Reader }

func (oneEvent) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if events, ok := list.(*corev1.EventList); ok {
		events.Items = []corev1.Event{{InvolvedObject: corev1.ObjectReference{Kind: "Director"}, Message: markup("takeover")}}
	}
	return nil
}

// start serves a healthy port and a failing one, and returns the page's URL and the number of requests for clients.
func start(t *testing.T) (string, *atomic.Int32) {
	t.Helper()
	samples := new(atomic.Int32)
	port := func(vip, problem string) overview.Port {
		return overview.Port{Problem: problem, Live: true, Port: telemetry.Port{
			Target: telemetry.Target{VIP: netip.MustParseAddr(vip), Port: 80, Protocol: "TCP"}, Owner: telemetry.Owner{VirtualServer: markup("name")},
			Traffic: &telemetry.Traffic{Rate: &telemetry.Rate{Bytes: 1500}},
		}, Servers: []overview.Server{
			{Server: telemetry.Server{State: "Down", Pod: markup("pod"), Reason: markup("reason")}}, {Server: telemetry.Server{State: "Up"}},
		}}
	}
	source := Source{
		Objects: oneEvent{},
		Overview: func(context.Context) (*overview.Overview, error) {
			return &overview.Overview{
				Time: time.Now(), Gaps: []string{markup("gap")}, Directors: []overview.Director{{Role: overview.Active, Problem: markup("director")}},
				Ports: []overview.Port{port("192.0.2.1", ""), port("2001:db8::1", "AllRealServersDown")},
			}, nil
		},
		Clients: func(_ context.Context, q diagnose.Query) (telemetry.Clients, error) {
			samples.Add(1)
			load := telemetry.Load{Packets: 123_400, Bytes: 456_700_000, Attempts: 8900}
			return telemetry.Clients{
				Total: load.Plus(load), Gaps: []string{markup("sample") + q.Target.String()},
				Clients: []telemetry.Client{{Address: "2001:db8:1234:5678:9abc:def0:1234:5678", Load: load}, {Address: "198.51.100.123", Load: load}},
			}, nil
		},
		Why: func(_ context.Context, q diagnose.Query) (diagnose.Report, error) {
			return diagnose.Report{Paths: []diagnose.Path{{
				Status: diagnose.Failed, Steps: []diagnose.Step{{Observed: []string{markup("observed"), "diagnosed " + q.Target.String()}}},
				Problem: &diagnose.Problem{Command: markup("command")}, Summary: markup("summary"),
			}}}, nil
		},
	}
	ready, done := make(chan string, 1), make(chan error, 1)
	go func() { done <- Serve(t.Context(), 0, source, func(url string) { ready <- url }); close(ready) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return <-ready, samples
}

func TestLargeClustersAreReadLessOften(t *testing.T) {
	for nodes, want := range map[int]int{32: 30, 300: 4} {
		synctest.Test(t, func(t *testing.T) {
			readings := 0
			h := &handler{source: Source{Objects: oneEvent{}, Overview: func(context.Context) (*overview.Overview, error) {
				readings++
				o := &overview.Overview{Time: time.Now(), Responses: map[cluster.Reporter]time.Time{}}
				for n := range nodes {
					o.Responses[cluster.Reporter{Node: strconv.Itoa(n)}] = o.Time
				}
				return o, nil
			}}}
			for range 30 {
				if _, err := h.overview(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second)
			}
			if readings != want {
				t.Errorf("%d nodes were read %d times in a minute, want %d", nodes, readings, want)
			}
		})
	}
}

func TestPageIsLocalPrivateAndReadOnly(t *testing.T) {
	address, _ := start(t)
	page, err := url.Parse(address)
	if err != nil || page.Hostname() != "127.0.0.1" {
		t.Fatalf("the page is at %v (%v), want 127.0.0.1", page, err)
	}
	for _, tc := range []struct {
		method, path string
		want         int
	}{
		{"GET", page.Path, http.StatusOK},
		{"GET", page.Path + "overview", http.StatusOK},
		{"GET", page.Path + "clients?target=192.0.2.1:80/TCP", http.StatusOK},
		{"GET", page.Path + "clients?target=web", http.StatusBadGateway},
		{"POST", page.Path + "overview", http.StatusMethodNotAllowed},
		{"GET", "/", http.StatusNotFound},
		{"GET", "/overview", http.StatusNotFound},
	} {
		request, _ := http.NewRequestWithContext(t.Context(), tc.method, "http://"+page.Host+tc.path, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if policy := response.Header.Get("Content-Security-Policy"); response.StatusCode != tc.want || !strings.HasPrefix(policy, "default-src 'none'") {
			t.Errorf("%s %s = %s with the policy %q, want %d: %s", tc.method, tc.path, response.Status, policy, tc.want, body)
		}
	}
}
