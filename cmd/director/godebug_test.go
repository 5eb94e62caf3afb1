package main

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestNegativeSerialNumbersAreAccepted(t *testing.T) {
	if info, _ := debug.ReadBuildInfo(); !strings.Contains(info.String(), "x509negativeserial=1") {
		t.Error("the default GODEBUG lacks x509negativeserial=1")
	}
}
