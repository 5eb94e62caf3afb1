package ipam

import (
	"testing"
)

func TestShortageNamesUnusableAddresses(t *testing.T) {
	a := newAllocator(nil)
	for source, want := range []string{
		"no address is free in range office of DirectorPool default; 192.0.2.2 is an address of node lb-1",
		"no address is free in range special of DirectorPool default",
	} {
		if got := shortage(&Service{}, IPv4, []*supply{a.newSupply(a.Sources[source], IPv4, nil, 10)}); got.Message != want+rangeHint {
			t.Errorf("got %q, want %q", got.Message, want+rangeHint)
		}
	}
}
