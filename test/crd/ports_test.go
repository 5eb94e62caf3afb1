//go:build envtest

package crd

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const maxPorts = 1024

// repeat returns n list items. The format gets the item's number, which starts at 1.
func repeat(format string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i+1)
	}
	return strings.Join(items, ", ")
}

// TestPortLimit uses the longest names, which maximize the cost of the CEL rules.
func TestPortLimit(t *testing.T) {
	name := strings.Repeat("p", 59) + "%04[1]d"
	port := "{port: %[1]d, name: " + name + ", targetPort: " + name + "}"
	ports := func(n int) string { return "{spec: {ports: [" + repeat(port, n) + "]}}" }
	held := func(n int) string {
		return "{spec: {holders: [{namespace: a, service: b, uid: c, ports: [" + repeat("%d/TCP", n) + "]}]}}"
	}
	for at, withPorts := range map[string]func(int) string{"VirtualServer.spec.ports": ports, "AddressClaim.spec.holders[].ports": held} {
		started := time.Now()
		if err := attempt(t, at, withPorts(maxPorts-1)+" => "+withPorts(maxPorts)); err != nil {
			t.Errorf("%s: %d ports were rejected: %v", at, maxPorts, err)
		}
		t.Logf("%s: create, update and delete took %s", at, time.Since(started))
		if err := attempt(t, at, withPorts(maxPorts+1)); !rejectedBy(rule{at: at, message: "at most 1024"}, err) {
			t.Errorf("%s: got %v for one port too many, want a rejection that names the limit", at, err)
		}
	}

	duplicate := "{spec: {ports: [" + repeat(port, maxPorts-1) + ", {port: 2000, name: " + fmt.Sprintf(name, 1) + "}]}}"
	unique := rule{at: "VirtualServer.spec.ports", message: "port names must be unique"}
	if err := attempt(t, unique.at, duplicate); !rejectedBy(unique, err) {
		t.Errorf("got %v for a duplicate name in the last port, want %q", err, unique.message)
	}
}
