package lasthop

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func backendsOf(weights ...uint32) netstate.Backends {
	var b netstate.Backends
	for i, weight := range weights {
		b.Pods = append(b.Pods, netstate.Backend{Addr: netip.AddrFrom4([4]byte{10, 244, byte(i >> 8), byte(i)}), Port: 8080, Weight: weight})
	}
	return b
}

func count(slots []netstate.Backend) map[netip.Addr]int {
	counts := map[netip.Addr]int{}
	for _, pod := range slots {
		counts[pod.Addr]++
	}
	return counts
}

// Every pod gets a slot, and none exceeds its share by a whole slot.
func TestSlotsFollowWeights(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		weights := rapid.SliceOfN(rapid.Uint32Range(1, 65535), 1, maxSlots).Draw(t, "weights")
		b := backendsOf(weights...)
		slots := slotsOf(b)
		if len(slots) == 0 || len(slots) > maxSlots {
			t.Fatalf("%d slots", len(slots))
		}
		sum := uint64(0)
		for _, weight := range weights {
			sum += uint64(weight)
		}
		counts := count(slots)
		for _, pod := range b.Pods {
			share := float64(pod.Weight) / float64(sum) * float64(len(slots))
			if got := counts[pod.Addr]; got < 1 || float64(got) >= share+1 {
				t.Fatalf("%s of weight %d has %d of %d slots, its share is %.1f", pod.Addr, pod.Weight, got, len(slots), share)
			}
		}
	})
}

// Rounding takes little from a pod with a high weight.
func TestScaledWeightsKeepProportions(t *testing.T) {
	for _, test := range []struct {
		light, heavy uint32
		pods, least  int
	}{
		{light: 300, heavy: 301, pods: 2, least: 249},
		{light: 1, heavy: 250, pods: 252, least: 248},
		{light: 1, heavy: 65535, pods: 3, least: 498},
		{light: 65534, heavy: 65535, pods: maxSlots, least: 1},
	} {
		weights := slices.Repeat([]uint32{test.light}, test.pods)
		weights[0] = test.heavy
		b := backendsOf(weights...)
		if got := count(slotsOf(b))[b.Pods[0].Addr]; got < test.least {
			t.Errorf("%d pods, one of weight %d and the others of %d: got %d slots, want at least %d", test.pods, test.heavy, test.light, got, test.least)
		}
	}
}

func TestSlotsAreInterleaved(t *testing.T) {
	slots := slotsOf(backendsOf(30, 10))
	if got := fmt.Sprint(slots[0].Addr, slots[1].Addr, slots[2].Addr, slots[3].Addr, len(slots)); got != "10.244.0.0 10.244.0.0 10.244.0.1 10.244.0.0 4" {
		t.Errorf("slots: %s", got)
	}
}

// With persistence, removing a pod changes only its own slots.
func TestPersistentSlotsSurvivePodRemoval(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := backendsOf(rapid.SliceOfN(rapid.Uint32Range(1, 100), 2, 50).Draw(t, "weights")...)
		before.Persistence = time.Minute
		removed := rapid.IntRange(0, len(before.Pods)-1).Draw(t, "removed")
		after := netstate.Backends{Persistence: time.Minute}
		for i, pod := range before.Pods {
			if i != removed {
				after.Pods = append(after.Pods, pod)
			}
		}
		was, is := slotsOf(before), slotsOf(after)
		for i := range was {
			// The chain takes the hash modulo the number of slots, which is 1 for a single pod.
			if now := is[i%len(is)]; was[i] != now && was[i] != before.Pods[removed] {
				t.Fatalf("slot %d went from %s to %s when %s left", i, was[i].Addr, now.Addr, before.Pods[removed].Addr)
			}
		}
	})
}

func TestPersistentSlotsFollowWeights(t *testing.T) {
	b := backendsOf(1, 1, 2)
	b.Persistence = time.Minute
	counts := count(slotsOf(b))
	for i, want := range []int{64, 64, 128} {
		if got := counts[b.Pods[i].Addr]; got < want-25 || got > want+25 {
			t.Errorf("a pod of weight %d has %d slots, want about %d", b.Pods[i].Weight, got, want)
		}
	}
}
