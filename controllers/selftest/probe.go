package selftest

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// connTimeout limits one connection, on both the client and the server.
const connTimeout = 3 * time.Second

// greeting is the response of a server pod.
const greeting = "lvs-operator test\n"

// Serve sends the greeting on each connection to an address, until ctx is canceled.
func Serve(ctx context.Context, address string) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("listening: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = listener.Close() })
	defer stop()
	for {
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accepting a connection: %w", err)
		}
		_ = conn.SetDeadline(time.Now().Add(connTimeout))
		_, _ = io.WriteString(conn, greeting)
		_ = conn.Close()
	}
}

// Probe connects to each address until it has answered or ctx is canceled. It returns the addresses
// that have not answered, in their original order.
func Probe(ctx context.Context, addresses []string) (missing []string) {
	answered := make([]bool, len(addresses))
	var all sync.WaitGroup
	for i, address := range addresses {
		all.Go(func() {
			for !answered[i] && ctx.Err() == nil {
				answered[i] = answers(ctx, address)
				if !answered[i] {
					// A refused connection fails at once, so pause before the retry.
					wakeup.Sleep(ctx, connTimeout/10)
				}
			}
		})
	}
	all.Wait()
	for i, address := range addresses {
		if !answered[i] {
			missing = append(missing, address)
		}
	}
	return missing
}

// answers reports whether a connection to an address returns the greeting.
func answers(ctx context.Context, address string) bool {
	ctx, done := context.WithTimeout(ctx, connTimeout)
	defer done()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return false
	}
	text, err := io.ReadAll(io.LimitReader(conn, int64(len(greeting))))
	return err == nil && string(text) == greeting
}
