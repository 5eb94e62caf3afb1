package load

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestHeldReportsLostConnections(t *testing.T) {
	var mu sync.Mutex
	var accepted []net.Conn
	var received atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	server.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		mu.Lock()
		defer mu.Unlock()
		if state == http.StateNew {
			accepted = append(accepted, conn)
		}
	}
	server.Start()
	defer server.Close()
	var dialer net.Dialer
	held, err := Hold(t.Context(), Options{Address: server.Listener.Addr().String(), Dial: dialer.DialContext}, 3)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if failures := held.Probe(time.Minute); len(failures) != 0 {
		t.Fatalf("all connections are open, but got errors: %v", failures)
	}
	mu.Lock()
	_ = accepted[1].Close()
	mu.Unlock()
	if failures := held.Probe(time.Minute); len(failures) != 1 {
		t.Errorf("one connection is closed, but got %d errors: %v", len(failures), failures)
	}
	probing, stop := context.WithCancel(t.Context())
	lost := held.StartProbing(probing, time.Millisecond, time.Minute)
	await(t, func() bool {
		answered, failures := held.Progress()
		return received.Load() > 20 && answered > 10 && len(failures) == 1
	})
	mu.Lock()
	_ = accepted[2].Close()
	mu.Unlock()
	await(t, func() bool {
		_, failures := held.Progress()
		return len(failures) == 2
	})
	stop()
	if failures := lost(); len(failures) != 2 {
		t.Errorf("two connections are closed, but got %d errors: %v", len(failures), failures)
	}
	if len(accepted) != 3 {
		t.Errorf("%d connections were opened, want 3", len(accepted))
	}
}
