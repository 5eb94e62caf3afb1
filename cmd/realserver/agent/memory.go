package agent

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/cilium/ebpf"

	"github.com/lvs-operator/lvs-operator/internal/agent/podtraffic"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
)

// reserveKernelMemory lowers GOMEMLIMIT, which is the container's limit, by what the kernel charges to the container.
// It returns an error if the flow cache does not fit.
func reserveKernelMemory(o options) error {
	cpus, _ := ebpf.PossibleCPU() // The result is 0 without /sys.
	heap, err := heapLimit(o, debug.SetMemoryLimit(-1), max(cpus, runtime.NumCPU()))
	debug.SetMemoryLimit(heap)
	return err
}

// heapLimit returns the bytes that remain for Go, and at least a third of the limit.
func heapLimit(o options, limit int64, cpus int) (heap int64, err error) {
	heap = limit - podtraffic.MaxBytesPerCPU*int64(cpus)
	switch cache := flowcache.Memory(o.maxFlows, cpus); {
	case !o.flowCache:
	case cache > limit/2:
		err = fmt.Errorf("%d flows need %d MiB, which is more than half of the agent's memory limit", o.maxFlows, cache>>20)
	default:
		heap -= cache
	}
	return max(heap, limit/3), err
}
