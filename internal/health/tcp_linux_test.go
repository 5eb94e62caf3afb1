package health

import (
	"net"
	"syscall"
	"testing"
	"time"
)

func TestServerNeverAcceptsATCPCheck(t *testing.T) {
	for name, deferAccept := range map[string]int{"a plain listener": 0, "a listener that awaits data": 1} {
		t.Run(name, func(t *testing.T) {
			config := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) error {
				return conn.Control(func(fd uintptr) {
					if err := syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_DEFER_ACCEPT, deferAccept); err != nil {
						t.Error(err)
					}
				})
			}}
			l, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			for range 20 {
				if err := checkTCP(t, l.Addr().String(), 5*time.Second); err != nil {
					t.Errorf("check of a listener: %v", err)
				}
			}
			// The wait exceeds the delay of the handshake's last packet.
			time.AfterFunc(300*time.Millisecond, func() { _ = l.Close() })
			if conn, err := l.Accept(); err == nil {
				_ = conn.Close()
				t.Error("the server accepted a check")
			}
		})
	}
}
