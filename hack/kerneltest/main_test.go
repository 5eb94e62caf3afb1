package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestPackagesThatChangeTheKernelRunAlone(t *testing.T) {
	got := batches([]testBinary{{}, {ownGuest: true}, {}, {ownGuest: true}})
	if diff := cmp.Diff([][]int{{1}, {3}, {0, 2}}, got); diff != "" {
		t.Errorf("batches (-want +got):\n%s", diff)
	}
}
