package gossip

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestProcessExistsWhilePortAcceptsConnections(t *testing.T) {
	s := newNetwork(t)
	prober, target := s.start(1, 2, nil), s.start(2, 2, nil)
	prober.await("lb-2 has joined", sees("lb-2", 0))
	target.await("lb-1 has joined", sees("lb-1", 0))
	exists := func(node string) bool {
		time.Sleep(acceptedFor)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		return prober.ProcessExists(ctx, node)
	}
	faults := target.faults()
	abandoned, err := net.Dial("tcp", netip.AddrPortFrom(target.addr, s.port).String())
	if err != nil {
		t.Fatal(err)
	}
	_ = abandoned.Close()
	for range 5 {
		if !exists("lb-2") {
			t.Fatal("a running director was not found")
		}
	}
	if exists("lb-3") {
		t.Error("a director that never joined was found")
	}
	if got := target.faults() - faults; got > 0 {
		t.Errorf("the probed director counted %d faults", got)
	}

	target.stop()
	if exists("lb-2") {
		t.Error("a director that has ended was found")
	}

	// To the network, a stalled process is a listener that never calls accept.
	stalled, err := net.Listen("tcp", netip.AddrPortFrom(target.addr, s.port).String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stalled.Close() }()
	if !exists("lb-2") {
		t.Error("a stalled director was not found")
	}
}
