package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// The GC percentage. Go's default of 100 needs a third more memory with thousands of VIPs, and saves
// only a few percent of CPU while they change. Beyond 5,000 VIPs the percentage falls, so that
// garbage stays near maxGarbageBytes.
const (
	maxGCPercent, minGCPercent = 50, 20
	maxGarbageBytes            = 56 << 20
	gcTuneInterval             = 10 * time.Second
)

// gcPercent returns the GC percentage for a live heap of inUse bytes. It moves in steps of 5,
// because each change briefly stops the world.
func gcPercent(inUse uint64) int {
	return max(int(min(100*maxGarbageBytes/max(inUse, 1), maxGCPercent))/5*5, minGCPercent)
}

// tuneGC adjusts the GC percentage until ctx ends, unless GOGC is set.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	inUse := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for set := 0; ; {
		metrics.Read(inUse)
		if percent := gcPercent(inUse[0].Value.Uint64()); percent != set {
			set = percent
			debug.SetGCPercent(percent)
		}
		if !wakeup.SleepUntilTick(ctx, gcTuneInterval) {
			return
		}
	}
}

// singleCPUProcs is GOMAXPROCS on a node with one CPU. Go polls the network late while its only
// thread is busy, which delays Lease renewals and gossip behind bulk work. With spare threads the
// kernel schedules instead, and it favors a thread that has just woken up. On larger nodes, spare
// threads would add a fifth to the context switches of an idle director.
const singleCPUProcs = 4

// reserveThreads applies singleCPUProcs, unless the environment sets GOMAXPROCS.
func reserveThreads() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) == 1 {
		runtime.GOMAXPROCS(singleCPUProcs)
	}
}
