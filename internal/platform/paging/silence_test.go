package paging

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/features"
	featuretesting "k8s.io/client-go/features/testing"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
)

// fault is how requests fail.
type fault int

const (
	noFault fault = iota
	dropsPackets
	closesConnections
	throttles
)

// httpServer speaks HTTP, because client-go repeats requests within one call. Its only pod is named after its
// resourceVersion, which is 100 until the fault starts, and then 101. No watch reports that change.
type httpServer struct {
	fault      fault
	start, end time.Time
	done       <-chan struct{}
}

func (s *httpServer) currentFault() fault {
	if now := time.Now(); now.Before(s.start) || !now.Before(s.end) {
		return noFault
	}
	return s.fault
}

func (s *httpServer) dial(context.Context, string, string) (net.Conn, error) {
	if s.currentFault() == dropsPackets {
		time.Sleep(5 * time.Second)
		return nil, os.ErrDeadlineExceeded
	}
	client, server := net.Pipe()
	go func() {
		s.serve(server)
		_ = server.Close()
	}()
	return client, nil
}

func (s *httpServer) serve(conn net.Conn) {
	const ok = "HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n"
	const list = `{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":%[1]q},"items":[{"metadata":{"name":%[1]q}}]}`
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil || s.currentFault() == closesConnections {
		return
	}
	version, watchEnd := "101", (<-chan time.Time)(nil)
	if left := time.Until(s.start); left > 0 {
		version, watchEnd = "100", time.After(left)
	}
	switch {
	case s.currentFault() == throttles:
		_, _ = fmt.Fprint(conn, "HTTP/1.0 429 Too Many Requests\r\nRetry-After: 16\r\n\r\n")
	case request.URL.Query().Has("watch"):
		_, _ = fmt.Fprint(conn, ok)
		select {
		case <-watchEnd:
		case <-s.done:
		}
	default:
		_, _ = fmt.Fprintf(conn, ok+list, version)
	}
}

func TestInformerNoticesAnOutageThatTheClientRetries(t *testing.T) {
	featuretesting.SetFeatureDuringTest(t, features.WatchListClient, false)
	for name, tc := range map[string]struct {
		fault      fault
		duration   time.Duration
		listsAgain bool
	}{
		"one connection times out":      {dropsPackets, time.Second, false},
		"the host is down for 15 s":     {dropsPackets, 15 * time.Second, true},
		"the host is down for 2 min":    {dropsPackets, 2 * time.Minute, true},
		"a proxy has no server for 3 s": {closesConnections, 3 * time.Second, false},
		"a proxy has none for 15 s":     {closesConnections, 15 * time.Second, true},
		"the server is overloaded":      {throttles, 2 * time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now().Add(time.Minute)
				s := &httpServer{fault: tc.fault, start: start, end: start.Add(tc.duration), done: t.Context().Done()}
				api, err := coreclient.NewForConfig(&rest.Config{Host: "http://api.invalid", Transport: &http.Transport{DialContext: s.dial}})
				if err != nil {
					t.Fatal(err)
				}
				source := toolscache.NewListWatchFromClient(api.RESTClient(), "pods", "", fields.Everything())
				pods := DefaultSize.NewInformer(source, &corev1.Pod{}, 0, nil)
				go pods.RunWithContext(t.Context())
				time.Sleep(time.Until(s.end) + 35*time.Second)
				if listed := slices.Contains(pods.GetStore().ListKeys(), "101"); listed != tc.listsAgain {
					t.Errorf("listed again = %t, want %t", listed, tc.listsAgain)
				}
			})
		})
	}
}
