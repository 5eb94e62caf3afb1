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

// headerLimit is how long a client may take to ask.
const headerLimit = 10 * time.Second

// serve is all real servers: it answers on every address of its host until ctx ends.
func serve(ctx context.Context) error {
	answer := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, plan.Farm) }
	return serveOn(ctx, fmt.Sprintf(":%d", plan.Port), http.HandlerFunc(answer))
}

func serveOn(ctx context.Context, address string, handler http.Handler) error {
	server := &http.Server{
		Addr: address, ReadHeaderTimeout: headerLimit, Handler: handler,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving on %s: %w", server.Addr, err)
	}
	return nil
}
