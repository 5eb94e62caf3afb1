package rig

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync/atomic"
)

const (
	// These ports lie below Linux's ephemeral range, so the kernel gives none of them to another
	// socket before QEMU or an API server binds it.
	firstPort, portCount = 20000, 12000
	// portsPerProcess separates rigs that start at the same time.
	portsPerProcess = 16
)

var portsTried atomic.Int64

// freePort returns a loopback port on which nothing listens. Successive calls return different ports.
func freePort(ctx context.Context) (string, error) {
	var err error
	for range 100 {
		offset := (int64(os.Getpid())*portsPerProcess + portsTried.Add(1)) % portCount
		port := strconv.FormatInt(firstPort+offset, 10)
		var listener net.Listener
		if listener, err = new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:"+port); err == nil {
			return port, listener.Close()
		}
	}
	return "", fmt.Errorf("finding a free port: %w", err)
}

func portOf(listener net.Listener) string {
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	return port
}
