package main

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

func TestSourceRangesCannotBeMergedAndEndWithTheClient(t *testing.T) {
	for _, path := range plan.RangePaths() {
		for _, f := range plan.Families() {
			var allowed iprange.Ranges
			for _, text := range path.SourceRanges(f) {
				clients, err := iprange.Parse(text)
				if err != nil {
					t.Fatal(err)
				}
				allowed = append(allowed, clients)
			}
			for _, director := range plan.Directors() {
				allowed = append(allowed, iprange.Single(plan.Address(director, f)))
			}
			client := plan.Address(plan.Client, f)
			refused := allowed.Outside(client)
			if len(refused) != path.Ranges+1 {
				t.Fatalf("%s over %s refuses %d ranges, want %d", path.Name, f, len(refused), path.Ranges+1)
			}
			if below, above := refused[path.Ranges-1], refused[path.Ranges]; !below.Last().Less(client) || !client.Less(above.First()) {
				t.Errorf("%s over %s: the client %s is not between %v and %v", path.Name, f, client, below, above)
			}
		}
	}
}
