//go:build rig

package native

import (
	"math"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

// counts are the figures of one size that do not depend on the machine's speed.
type counts struct {
	// framesPerBroadcast is the number of ARP frames from VIPs for each gratuitous one.
	framesPerBroadcast float64
	peakMiB            float64
	// These are for one replaced pod.
	statusWrites, watchBytes float64
	// agentAllocations is in bytes per reconcile, because timing decides how many events one covers.
	agentAllocations float64
}

func (c *cluster) count(t *testing.T, size int) counts {
	t.Helper()
	const pods = 5
	peaks := c.start(t, size)
	defer c.stop(t)
	// The first announcements end. Each node gets a copy for each VIP, at 1,000 per second.
	time.Sleep(3*time.Second + time.Duration(size*size)*time.Millisecond)
	counted, writes := countARP(t, c.activeNode), c.active.total(t, statusWrites)
	reconciled := c.agent.total(t, reconciles)
	used := c.measure(t, "counts", func() { c.replaceOneEach(t, c.apps(pods, true), 200*time.Millisecond) }).per(pods)
	reconciled = c.agent.total(t, reconciles) - reconciled
	frames := counted()
	checkTimerSlack(t, c.processes)
	found := counts{
		framesPerBroadcast: frames.announcements / frames.gratuitous,
		peakMiB:            peaks()[c.standby],
		statusWrites:       (c.active.total(t, statusWrites) - writes) / pods,
		watchBytes:         used[c.agent].apiBytes,
		agentAllocations:   used[c.agent].allocatedBytes * pods / reconciled,
	}
	t.Logf("%d nodes: %+v", size, found)
	return found
}

func TestCostsDoNotGrowWithTheCluster(t *testing.T) {
	const smallSize, largeSize = 40, 160
	c := newCluster(t)
	small, large := c.count(t, smallSize), c.count(t, largeSize)
	for _, limit := range []struct {
		name      string
		got, most float64
	}{
		{"ARP frames for each broadcast", large.framesPerBroadcast, 3},
		{"KiB of a director's peak memory for each further pod", (large.peakMiB - small.peakMiB) * 1024 / ((largeSize - smallSize) * simulation.PodsPerNode), 20},
		{"status writes for a replaced pod", large.statusWrites, 2.5},
		{"growth of an agent's watch traffic for a replaced pod", large.watchBytes / small.watchBytes, 1.25},
		{"growth of an agent's allocations for a change of a pod", large.agentAllocations / small.agentAllocations, 1.65},
	} {
		if math.IsNaN(limit.got) || limit.got <= 0 || limit.got > limit.most {
			t.Errorf("%s: %.2f, want more than 0 and at most %v", limit.name, limit.got, limit.most)
		}
	}
}
