package lasthop

import (
	"hash/fnv"
	"math"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const (
	// maxSlots is the size limit of an anonymous map, which must fit into one message. Further pods
	// of a service on one node get no connections.
	maxSlots = nft.MaxMessageElements
	// persistentSlots is the number of hash buckets of a persistent service. It is fixed, so that a
	// client stays in its bucket when pods change.
	persistentSlots = 256
)

// slotsOf returns the pod for each slot number.
func slotsOf(b netstate.Backends) []netstate.Backend {
	pods := b.Pods[:min(len(b.Pods), maxSlots)]
	if b.Persistence > 0 && len(pods) > 1 {
		return rendezvousSlots(pods)
	}
	return weightedRoundRobin(pods)
}

// weightedRoundRobin gives pods slots in proportion to their weights, interleaved evenly.
func weightedRoundRobin(pods []netstate.Backend) []netstate.Backend {
	shares, sum := sharesOf(pods)
	slots, credit := make([]netstate.Backend, 0, sum), make([]int64, len(pods))
	for range sum {
		next := 0
		for i := range credit {
			credit[i] += int64(shares[i])
			if credit[i] > credit[next] {
				next = i
			}
		}
		credit[next] -= int64(sum)
		slots = append(slots, pods[next])
	}
	return slots
}

// sharesOf returns the number of slots for each pod, and their sum. If the weights need too many
// slots, they are scaled down and rounded up, so that each pod gets at least one slot and less than
// one slot more than its share.
func sharesOf(pods []netstate.Backend) (shares []uint64, sum uint64) {
	// The divisor is a fixed-point number. Otherwise two pods of weight 300 would get 150 slots
	// each instead of 250.
	const fractions = 1 << 16
	divisor, weights := uint64(0), uint64(0)
	for _, pod := range pods {
		divisor = gcd(divisor, uint64(pod.Weight))
		weights += uint64(pod.Weight)
	}
	if divisor == 0 {
		divisor = 1
	}
	divide := func(by uint64) {
		shares, sum = make([]uint64, len(pods)), 0
		for i, pod := range pods {
			shares[i] = max((uint64(pod.Weight)*fractions+by-1)/by, 1)
			sum += shares[i]
		}
	}
	if weights/divisor <= maxSlots {
		divide(divisor * fractions)
		return shares, sum
	}
	// Search for the lowest sufficient divisor. The sum of the weights gives each pod one slot.
	low, high := divisor*fractions, weights*fractions
	for low < high {
		middle := (low + high) / 2
		divide(middle)
		if sum <= maxSlots {
			high = middle
		} else {
			low = middle + 1
		}
	}
	divide(low)
	return shares, sum
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// rendezvousSlots gives each slot to the pod with the highest score (rendezvous hashing), so that
// adding or removing a pod changes only its own slots.
func rendezvousSlots(pods []netstate.Backend) []netstate.Backend {
	slots := make([]netstate.Backend, persistentSlots)
	best := make([]float64, persistentSlots)
	for _, pod := range pods {
		h := fnv.New64a()
		addr := pod.Addr.As16()
		h.Write(addr[:])
		name := h.Sum64()
		for i := range slots {
			if drawn := float64(pod.Weight) * score(name, uint64(i)); slots[i].Weight == 0 || drawn > best[i] {
				slots[i], best[i] = pod, drawn
			}
		}
	}
	return slots
}

// score returns a deterministic, non-negative number for a pod and a slot. It is exponentially
// distributed, so that, multiplied by the weight, it makes each pod win in proportion to its
// weight.
func score(pod, slot uint64) float64 {
	x := pod ^ (slot+1)*0x9e3779b97f4a7c15
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	x ^= x >> 31
	uniform := (float64(x>>11) + 0.5) / (1 << 53)
	return -1 / math.Log(uniform)
}
