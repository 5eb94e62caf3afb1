package peerprobe

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
)

// The peer would log a gossip error for a connection without the pool's name.
func TestRemoteProbeNamesThePool(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	if Dial(new(net.Dialer).DialContext).connectToGossip(t.Context(), netip.MustParseAddrPort(listener.Addr().String()), "edge") != nil {
		t.Fatal("an open port counts as a dead node")
	}
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if got, err := io.ReadAll(conn); err != nil || !strings.HasSuffix(string(got), "edge") {
		t.Errorf("the peer received %q, %v", got, err)
	}
}
