package controlplane

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// The configuration's dialer has the limit for connection attempts, which continue after their requests have timed out.
func TestReadinessUsesTheConfiguredDialer(t *testing.T) {
	s, errDial := startServer(t, serverName), errors.New("the configured dialer")
	config := trusting(s)
	config.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errDial }
	_, err := NewReadiness(config).Check(t.Context(), health.Target{Addr: s.endpoint.Addr(), Port: s.endpoint.Port()})
	if !errors.Is(err, errDial) {
		t.Errorf("got %v, want the error of %v", err, errDial)
	}
}
