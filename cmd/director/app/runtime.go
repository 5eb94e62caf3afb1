package app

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

// minProcs is the lowest GOMAXPROCS. Go polls the network late while all its threads are
// busy, which delays Lease renewals, gossip and announcements behind bulk work. With spare threads the
// kernel schedules instead, and it favors a thread that has just woken up.
const minProcs = 4

// reserveThreads applies minProcs, unless the environment sets GOMAXPROCS.
func reserveThreads() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < minProcs {
		runtime.GOMAXPROCS(minProcs)
	}
}
