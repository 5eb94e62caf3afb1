package announce

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func TestNeighborCacheListsGatewaysFirstAndOnce(t *testing.T) {
	cache := newNeighborCache()
	cache.setGateways([]netip.Addr{router4, router4, router6, vip4})
	cache.record(requester{vip4, client4}, client)
	cache.record(requester{vip4, router4}, router)
	cache.record(requester{vip4b, own4}, peer)
	if got, want := cache.targets(vip4), []target{{router4, router}, {client4, client}}; !slices.Equal(got, want) {
		t.Errorf("targets() = %v, want %v", got, want)
	}
}

func TestDirectedQueueDeduplicatesVIPsAndCachesLookups(t *testing.T) {
	kernel := neighborTable{router4: router}
	queue := directedQueue{neighbors: kernel, clients: newTargetQueue(func(netip.Addr) []target { return []target{{addr: router4}} })}
	sendAll := func(after time.Duration) (macs []ethernet.MAC) {
		queue.clients.add(vip4)
		queue.clients.add(vip4)
		for queue.pending() {
			_, to := queue.next(t.Context(), epoch.Add(after))
			macs = append(macs, to.mac)
		}
		return macs
	}
	got := sendAll(0)
	kernel[router4] = peer
	got = slices.Concat(got, sendAll(tableTTL-1), sendAll(tableTTL))
	if want := []ethernet.MAC{router, router, peer}; !slices.Equal(got, want) {
		t.Errorf("recipients %v, want %v", got, want)
	}
}
