//go:build kernel

package guard_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func del(k netstate.GuardKey) netstate.GuardChange {
	return netstate.GuardChange{Verb: netstate.Del, Entry: k}
}

// wantListed checks that an audit finds the entry, and would therefore not write it again.
func (f *limitFixture) wantListed(limit netstate.GuardKey) {
	f.t.Helper()
	entries, err := f.guard.List(f.t.Context())
	if err != nil || !slices.Contains(entries, limit) {
		f.t.Errorf("List() = %v, %v, which lacks %s", entries, err, limit)
	}
}

func (f *limitFixture) flowSets() (names []string) {
	f.t.Helper()
	sets, err := f.nftables().GetSets(guardTable)
	if err != nil {
		f.t.Fatal(err)
	}
	for _, set := range sets {
		if strings.Contains(set.Name, "limit-") {
			names = append(names, set.Name)
		}
	}
	return names
}

// Each limit admits some flows, and the last one would drop nearly all that it does not know.
func TestOpenFlowsSurviveChangesOfTheLimit(t *testing.T) {
	const firstPort, flowsPerLimit = 10000, 200
	forEachFamily(t, func(t *testing.T, f *limitFixture) {
		otherFirstPort := f.limit(1000)
		otherFirstPort.Limit.Of.Number = 7
		last := f.limit(1)
		limits := []netstate.GuardKey{f.limit(1500), f.limit(2000), f.limit(50000), f.limit(5000), f.limit(2000), otherFirstPort, last}
		f.change(add(limits[0]))
		for i, next := range limits[1:] {
			f.send(f.client, firstPort+i*flowsPerLimit, flowsPerLimit)
			f.change(del(limits[i]), add(next))
			f.wantListed(next)
		}
		f.change(add(last)) // Another port of the VirtualServer also rewrites the chain.

		open := (len(limits) - 1) * flowsPerLimit
		f.send(f.client, firstPort, open)
		if dropped := f.dropped(last); dropped != 0 {
			t.Errorf("%d of %d open flows were dropped", dropped, open)
		}
		f.send(f.client, firstPort+open, flowsPerLimit)
		if f.dropped(last) == 0 {
			t.Error("new flows are not limited")
		}

		f.change(del(last))
		if sets := f.flowSets(); len(sets) > 0 {
			t.Errorf("these sets outlast the limit: %v", sets)
		}
	})
}
