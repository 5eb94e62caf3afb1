package election

import "testing"

func TestLeaseCacheAcceptRead(t *testing.T) {
	for name, tc := range map[string]struct {
		sentAt          int
		resourceVersion string
		accepted, stale bool
	}{
		"earlier read, older version":     {50, "4", false, true},
		"earlier read, newer version":     {50, "6", true, true},
		"later read, older version":       {150, "4", true, true},
		"read sent after a write failure": {200, "5", true, false},
	} {
		c := leaseCache{asOf: at(100)}
		c.store(at(100), version("5", "b", "b1", "7", 0))
		c.markStale(at(200))
		accepted := c.acceptRead(at(tc.sentAt), version(tc.resourceVersion, "b", "b1", "7", 0))
		if accepted != tc.accepted || c.lease.Stale != tc.stale {
			t.Errorf("%s: accepted %t, stale %t; want %t, %t", name, accepted, c.lease.Stale, tc.accepted, tc.stale)
		}
	}
}
