package agent

import "testing"

func TestHeapLeavesRoomForTheKernel(t *testing.T) {
	for _, c := range []struct {
		flows   uint32
		cpus    int
		wantMiB int64
		refused bool
	}{
		{0, 256, 208, false},
		{65536, 256, 175, false},
		{1 << 20, 256, 208, true},
		{0, 8192, 85, false},
	} {
		heap, err := heapLimit(options{flowCache: c.flows > 0, maxFlows: c.flows}, 256<<20, c.cpus)
		if heap>>20 != c.wantMiB || (err != nil) != c.refused {
			t.Errorf("%+v: got %d MiB and %v", c, heap>>20, err)
		}
	}
}
