package app

import (
	"context"
	"io"
	"net"
	"os"
)

// notifyReady reports to systemd that the host is configured, as sd_notify(3) does. It does nothing
// outside a unit with Type=notify.
func notifyReady(ctx context.Context) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unixgram", socket)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_, err = io.WriteString(conn, "READY=1")
	return err
}
