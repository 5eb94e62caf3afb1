package staleflows

import (
	"testing"
	"time"

	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
)

func TestDrainInARackWithoutTheActiveDirector(t *testing.T) {
	pair(t, func(t *testing.T, neighbor, rebooted *director) {
		neighbor.remote.Store(true)
		rebooted.remote.Store(true)
		neighbor.drainEnd.Store(time.Now().Add(10 * time.Minute).Unix())
		_ = rebooted.stop()
		rebooted.Program(wire.State(t, vip, a))
		rebooted.start()
		neighbor.syncs(toB(1))
		time.Sleep(10*time.Minute - time.Second)
		rebooted.want("while the neighbor drains the server", "1 TCP "+b)
		neighbor.has(a)
		time.Sleep(3 * time.Second)
		rebooted.want("after the drain")
	})
}

func TestRackKeepsADrainOfANeighborThatCannotAnswer(t *testing.T) {
	pair(t, func(t *testing.T, neighbor, rebooted *director) {
		_, _ = neighbor.stop(), rebooted.stop()
		rebooted.remote.Store(true)
		rebooted.drainTimeout.Store(int64(10 * time.Minute))
		rebooted.Program(wire.State(t, vip, a))
		rebooted.start()
		neighbor.syncs(toB(1))
		time.Sleep(9 * time.Minute)
		rebooted.want("during the drain", "1 TCP "+b)
	})
}

func TestOwnRemovalCountsInARackWithoutTheActiveDirector(t *testing.T) {
	pair(t, func(_ *testing.T, first, second *director) {
		for _, d := range []*director{first, second} {
			d.remote.Store(true)
			d.drainTimeout.Store(int64(10 * time.Minute))
			d.has(a)
		}
		time.Sleep(3 * time.Second)
		first.syncs(toB(1))
		time.Sleep(time.Second)
		first.syncs(toB(2))
		time.Sleep(time.Second)
		second.want("after late records")
	})
}

func TestFlapInARackWithoutTheActiveDirector(t *testing.T) {
	for name, end := range map[string]func(neighbor, flapping *director){
		"the server returns": func(_, flapping *director) {
			flapping.has(a, b)
			time.Sleep(time.Second)
			flapping.want("after the server's return", "1 TCP "+b)
			flapping.wantBound()
		},
		"the neighbor removes it too": func(neighbor, flapping *director) {
			neighbor.has(a)
			time.Sleep(2 * time.Second)
			flapping.want("after the neighbor's removal")
		},
	} {
		pair(t, func(_ *testing.T, neighbor, flapping *director) {
			neighbor.remote.Store(true)
			flapping.remote.Store(true)
			flapping.has(a)
			time.Sleep(3 * time.Second)
			neighbor.syncs(toB(1))
			time.Sleep(time.Minute)
			flapping.want("until "+name, "1 TCP "+b)
			end(neighbor, flapping)
		})
	}
}
