package ctrlmanager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

func TestAddresses(t *testing.T) {
	for _, tc := range []struct{ host, other, want string }{
		{"https://192.0.2.1:6443", "192.0.2.2", "[192.0.2.1 192.0.2.2]"},
		{"https://[2001:db8::1]:443", "2001:db8::2", "[2001:db8::1 2001:db8::2]"},
		{"https://api.example:6443", "::ffff:192.0.2.2", "[192.0.2.2]"},
		{"https://api.example", "", "[]"},
	} {
		if got := fmt.Sprint(API{Config: &rest.Config{Host: tc.host}}.Addresses(tc.other)); got != tc.want {
			t.Errorf("addresses of %q and %q = %s, want %s", tc.host, tc.other, got, tc.want)
		}
	}
}

func TestRunRestartsAfterFailure(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	api := API{Config: &rest.Config{Host: server.URL}, Scheme: runtime.NewScheme()}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*restartDelay+time.Second)
		defer cancel()
		var log strings.Builder
		api.Run(ctx, slog.New(slog.NewTextHandler(&log, nil)), func() cache.Options { return cache.Options{} },
			func(manager.Manager) error { return errors.New("setup failed") })
		if got := strings.Count(log.String(), "setup failed"); got != 3 {
			t.Errorf("logged %d failures, want 3:\n%s", got, &log)
		}
	})
}
