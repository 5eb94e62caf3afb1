package podtraffic

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// slowKernel needs a second to read conntrack.
type slowKernel struct {
	sizes []int
	dumps int
}

func (k *slowKernel) Set(keys []netstate.DestinationKey, _ netstate.ServicePorts) error {
	k.sizes = append(k.sizes, len(keys))
	return nil
}

func (*slowKernel) Read() (map[netstate.DestinationKey]telemetry.Traffic, error) { return nil, nil }

func (k *slowKernel) Connections(netstate.ServicePorts) (map[netstate.DestinationKey]netstate.Connections, error) {
	k.dumps++
	time.Sleep(time.Second)
	return nil, nil
}

func TestKernelWorkIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := &slowKernel{}
		meter := New(kernel, nil)
		go meter.Run(t.Context(), slog.Default())
		update := func(pods int) {
			endpoints := map[netstate.DestinationKey]nodeplan.Endpoint{}
			for i := range pods {
				endpoints[netstate.DestinationKey{Port: uint16(i)}] = nodeplan.Endpoint{}
			}
			meter.Update(endpoints)
			synctest.Wait()
		}
		for _, pods := range []int{0, maxCounted + 1, 2, 2} {
			update(pods)
		}
		for range 60 {
			if err := meter.Measure(t.Context(), meter.Ports(netip.Addr{})); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		update(2)
		if want := []int{0, maxCounted, 2, 2}; !slices.Equal(kernel.sizes, want) || kernel.dumps != 2 {
			t.Errorf("wrote %v counters and read conntrack %d times, want %v and 2", kernel.sizes, kernel.dumps, want)
		}
	})
}
