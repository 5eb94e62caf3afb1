package cluster

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
)

func TestConcurrentReadingsShareTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := Connect(&rest.Config{Host: "http://127.0.0.1"}, "operator")
		if err != nil {
			t.Fatal(err)
		}
		c.tunnel.DialContext = func(context.Context, string, string) (net.Conn, error) {
			<-t.Context().Done()
			return nil, t.Context().Err()
		}
		state, from := &State{SeesPods: true}, []Reporter{}
		for n := range maxConcurrentRequests {
			pod := corev1.Pod{Spec: corev1.PodSpec{NodeName: strconv.Itoa(n)}, Status: corev1.PodStatus{Phase: corev1.PodRunning}}
			pod.Name, pod.Labels = "agent-"+pod.Spec.NodeName, map[string]string{"app.kubernetes.io/component": Agent}
			state.Pods, from = append(state.Pods, pod), append(from, Reporter{Agent, pod.Spec.NodeName})
		}
		var wg sync.WaitGroup
		start := time.Now()
		for range 2 {
			wg.Go(func() { c.Ports(t.Context(), state, from, netip.Addr{}) })
		}
		wg.Wait()
		if got, want := time.Since(start), 2*portsTimeout; got != want {
			t.Errorf("two readings of dead nodes took %s, want %s", got, want)
		}
	})
}

func TestAttemptToReachADeadNodeEnds(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-time.After(dialTimeout):
			t.Errorf("the %s request has outlasted its deadline", r.Method)
		}
	}))
	defer server.Close()
	c, err := Connect(&rest.Config{Host: server.URL}, "operator")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := c.tunnel.DialContext(ctx, "tcp", "agent:8081"); err == nil {
		t.Error("the attempt has succeeded")
	}
}
