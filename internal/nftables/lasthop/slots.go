package lasthop

import (
	"hash/fnv"
	"math"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const (
	// mostSlots is how many elements go into one message, which an anonymous map is made by.
	// A node with more pods of one service leaves the others out.
	mostSlots = nft.MessageSize
	// persistentSlots is how many parts the clients of a persistent service are divided into.
	// It never changes, so that a client stays in its part whatever pods there are.
	persistentSlots = 256
)

// slotsOf returns which pod each number leads to.
func slotsOf(b netstate.Backends) []netstate.Backend {
	pods := b.Pods[:min(len(b.Pods), mostSlots)]
	if b.Persistence > 0 && len(pods) > 1 {
		return persistent(pods)
	}
	return inTurns(pods)
}

// inTurns lets pods take turns in proportion to their weights, spread as evenly as can be.
func inTurns(pods []netstate.Backend) []netstate.Backend {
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

// sharesOf returns how many slots each pod gets, and their sum. Where the weights would take
// too many slots they are divided by the same number and rounded up: so each pod has one at
// least, and none has a whole slot more than its share.
func sharesOf(pods []netstate.Backend) (shares []uint64, sum uint64) {
	// Fractions of a divisor: else two pods of weight 300 would have 150 slots each, not 250.
	const fractions = 1 << 16
	divisor, weights := uint64(0), uint64(0)
	for _, pod := range pods {
		divisor = commonDivisor(divisor, uint64(pod.Weight))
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
	if weights/divisor <= mostSlots {
		divide(divisor * fractions)
		return shares, sum
	}
	// Divided by all weights together each pod has one slot. The lowest divisor that is enough is
	// looked for.
	low, high := divisor*fractions, weights*fractions
	for low < high {
		middle := (low + high) / 2
		if divide(middle); sum <= mostSlots {
			high = middle
		} else {
			low = middle + 1
		}
	}
	divide(low)
	return shares, sum
}

func commonDivisor(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// persistent gives each slot to the pod with the highest draw for it (rendezvous hashing):
// when a pod comes or goes, only its own slots change.
func persistent(pods []netstate.Backend) []netstate.Backend {
	slots := make([]netstate.Backend, persistentSlots)
	best := make([]float64, persistentSlots)
	for _, pod := range pods {
		h := fnv.New64a()
		addr := pod.Addr.As16()
		h.Write(addr[:])
		name := h.Sum64()
		for i := range slots {
			if drawn := float64(pod.Weight) * draw(name, uint64(i)); slots[i].Weight == 0 || drawn > best[i] {
				slots[i], best[i] = pod, drawn
			}
		}
	}
	return slots
}

// draw returns a number from 0 on that is the same for the same pod and slot. It is
// distributed so that each pod wins in proportion to its weight.
func draw(pod, slot uint64) float64 {
	x := pod ^ (slot+1)*0x9e3779b97f4a7c15
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	x ^= x >> 31
	uniform := (float64(x>>11) + 0.5) / (1 << 53)
	return -1 / math.Log(uniform)
}
