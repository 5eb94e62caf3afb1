package endpointslice

import (
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// While a Service changes, an endpoint can be in two slices that disagree. Their order must not decide about its traffic.
func TestWhenAnEndpointIsUsable(t *testing.T) {
	ready, finishing := Endpoint{Ready: true, Serving: true}, Endpoint{Serving: true, Terminating: true}
	for name, tc := range map[string]struct {
		entries []Endpoint
		want    bool
	}{
		"ready twice":                  {entries: []Endpoint{ready, ready}, want: true},
		"ready and unready":            {entries: []Endpoint{ready, {}}},
		"ready and finishing":          {entries: []Endpoint{ready, finishing}, want: true},
		"finishing and finished":       {entries: []Endpoint{finishing, {Terminating: true}}},
		"serving, but not terminating": {entries: []Endpoint{{Serving: true}}},
	} {
		for range 2 {
			slices.Reverse(tc.entries)
			if merged := slices.Collect(Merge(tc.entries)); len(merged) != 1 || merged[0].Usable() != tc.want {
				t.Errorf("%s: merged into %+v, want one endpoint that is usable: %t", name, merged[0], tc.want)
			}
		}
	}
}

func TestPortsDoNotDependOnTheOrderOfSlices(t *testing.T) {
	http, admin := Port{Name: "http", Protocol: netstate.TCP, Number: 8080}, Port{Protocol: netstate.TCP, Number: 81}
	if got, want := Numbers([]Port{http, admin, http}), []uint16{81, 8080}; !slices.Equal(got, want) {
		t.Errorf("Numbers = %v, want %v", got, want)
	}
	if got, want := Describe([]Port{http, admin, http}), "81/TCP or 8080/TCP (http)"; got != want {
		t.Errorf("Describe = %q, want %q", got, want)
	}
}
