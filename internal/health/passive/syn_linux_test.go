package passive

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestProbe(t *testing.T) {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	address := netip.MustParseAddrPort(listener.Addr().String())
	if err := Probe(address); err != nil {
		t.Errorf("a listening server: %v", err)
	}

	// With a backlog of 0, one connection that is not accepted makes the kernel drop SYNs. The first
	// probe must therefore have left none.
	raw, err := listener.SyscallConn()
	if err := errors.Join(err, raw.Control(func(fd uintptr) { _ = unix.Listen(int(fd), 0) })); err != nil {
		t.Fatal(err)
	}
	conn, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(t.Context(), "tcp4", address.String())
	if err != nil {
		t.Fatalf("the probe completed its handshake: %v", err)
	}
	if err := Probe(address); !errors.Is(err, errTimedOut) {
		t.Errorf("a server with a full backlog: %v, want a timeout", err)
	}

	if err := errors.Join(conn.Close(), listener.Close()); err != nil {
		t.Fatal(err)
	}
	if err := Probe(address); !errors.Is(err, unix.ECONNREFUSED) || !errors.Is(err, ErrReset) {
		t.Errorf("a closed port: %v, want a refusal", err)
	}
}
