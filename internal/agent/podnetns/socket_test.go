package podnetns_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
)

func withSockets(paths ...string) func(*podnetns.Options) {
	return func(o *podnetns.Options) { o.Sockets = paths }
}

func TestClientKeepsFirstWorkingSocket(t *testing.T) {
	missing, stale := filepath.Join(t.TempDir(), "missing"), filepath.Join(t.TempDir(), "stale")
	if err := os.WriteFile(stale, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	kubeletRuntime, dockerRuntime := startServer(t), startServer(t)
	kubeletRuntime.sandboxes = []*cri.PodSandboxStatusResponse{sandbox("s1", "a", 1, containerd("/run/netns/cni-1"), "10.0.1.7")}
	c := kubeletRuntime.client(t, withSockets(missing, stale, kubeletRuntime.socket, dockerRuntime.socket))
	if got := list(t, c, selectAll); len(got) != 1 {
		t.Fatalf("got %+v, want the sandbox of the first runtime", got)
	}

	kubeletRuntime.grpc.Stop()
	// The first call may fail on the old connection; later calls reconnect.
	for range 5 {
		if got, err := c.Sandboxes(t.Context(), selectAll); err == nil {
			t.Fatalf("got %+v from another runtime while the first one restarts", got)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func TestClientFindsSocketCreatedLater(t *testing.T) {
	s := startServer(t)
	s.grpc.Stop()
	s.socket = filepath.Join(t.TempDir(), "later.sock")
	missing := filepath.Join(t.TempDir(), "missing")
	c := s.client(t, withSockets(missing, s.socket))
	if _, err := c.Sandboxes(t.Context(), selectAll); err == nil || !strings.Contains(err.Error(), missing+" or "+s.socket) {
		t.Errorf("got %v, want an error that names both sockets", err)
	}

	s.listen(t)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		_, err := c.Sandboxes(t.Context(), selectAll)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}
