package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"k8s.io/client-go/features"
)

// How much garbage there may be before it is collected, in percent of what is in use. Go's default, 100,
// takes a third more memory with thousands of VIPs, and spares a few percent of the processor time while
// they change. Beyond 5,000 VIPs the percentage falls, so that garbage stays near mostGarbage bytes.
const (
	usualPercent, leastPercent = 50, 20
	mostGarbage                = 56 << 20
	// heapLook is how often the percentage follows the heap.
	heapLook = 10 * time.Second
)

// garbagePercent returns the percentage for so many bytes in use. It goes in steps of 5, since each
// change stops all goroutines for a moment.
func garbagePercent(inUse uint64) int {
	return max(int(min(100*mostGarbage/max(inUse, 1), usualPercent))/5*5, leastPercent)
}

// saveMemory has garbage collected sooner until ctx ends, unless the environment says when.
func saveMemory(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	inUse := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for set := 0; ; {
		metrics.Read(inUse)
		if percent := garbagePercent(inUse[0].Value.Uint64()); percent != set {
			set = percent
			debug.SetGCPercent(percent)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(heapLook):
		}
	}
}

// listAtOnce has all caches of this process filled by lists instead of streams. A stream
// takes twice as long to decode, and after a start nothing is programmed before that.
func listAtOnce() error {
	gates, ok := features.FeatureGates().(interface {
		Set(name features.Feature, enabled bool) error
	})
	if !ok {
		return nil // somebody else's gates decide
	}
	if err := gates.Set(features.WatchListClient, false); err != nil {
		return fmt.Errorf("choosing how to fill caches: %w", err)
	}
	return nil
}
