package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

const headerTimeout = 10 * time.Second

// runFarm acts as all real servers. It answers HTTP on every address of its host until ctx is
// canceled.
func runFarm(ctx context.Context) error {
	respond := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, plan.Farm) }
	server := &http.Server{
		Addr: fmt.Sprintf(":%d", plan.Port), ReadHeaderTimeout: headerTimeout, Handler: http.HandlerFunc(respond),
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving on %s: %w", server.Addr, err)
	}
	return nil
}
