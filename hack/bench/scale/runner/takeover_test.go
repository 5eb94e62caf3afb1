package main

import (
	"net/netip"
	"testing"
)

func TestParseSender(t *testing.T) {
	packet := []byte{0, 1, 8, 0, 6, 4, 0, 2, 0x52, 0x54, 0, 0xbb, 0, 0x16, 10, 80, 64, 1, 1, 2, 3, 4, 5, 6, 10, 80, 64, 9}
	addr, mac, ok := parseSender(packet)
	if !ok || addr != netip.MustParseAddr("10.80.64.1") || mac != "52:54:00:bb:00:16" {
		t.Errorf("parseSender() = %s, %s, %t", addr, mac, ok)
	}
	if _, _, ok := parseSender(packet[:27]); ok {
		t.Error("parseSender() accepted a truncated packet")
	}
}
