package app

import "testing"

func TestGCPercentFallsAsHeapGrows(t *testing.T) {
	for inUse, want := range map[uint64]int{0: 50, 50 << 20: 50, 112 << 20: 50, 220 << 20: 25, 4 << 30: 20} {
		if got := gcPercent(inUse); got != want {
			t.Errorf("gcPercent(%d MiB) = %d, want %d", inUse>>20, got, want)
		}
	}
}
