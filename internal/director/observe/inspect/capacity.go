package inspect

import (
	"math"

	"github.com/prometheus/procfs"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Capacity reads the Capacity of this process. proc is the mount point of procfs, and memoryLimit is GOMEMLIMIT, which
// the chart sets to the container's limit. Only the initial network namespace shows the neighbor tables.
func Capacity(proc string, memoryLimit int64) (found telemetry.Capacity, err error) {
	files, err := procfs.NewFS(proc)
	if err != nil {
		return found, err
	}
	self, err := files.Self()
	if err != nil {
		return found, err
	}
	status, err := self.NewStatus()
	if err != nil {
		return found, err
	}
	found.Memory.Used = int64(status.VmHWM) - int64(status.RssFile)
	if memoryLimit != math.MaxInt64 {
		found.Memory.Limit = memoryLimit
	}
	tables, err := files.NetStat()
	found.Neighbors = map[string]telemetry.Usage{}
	for _, table := range tables {
		family := map[string]string{"arp_cache": "ipv4", "ndisc_cache": "ipv6"}[table.Filename]
		limit, _ := files.SysctlInts("net." + family + ".neigh.default.gc_thresh3")
		// Each CPU's line repeats the total.
		if entries := table.Stats["entries"]; len(entries) > 0 && len(limit) > 0 {
			found.Neighbors[family] = telemetry.Usage{Used: int64(entries[0]), Limit: int64(limit[0])}
		}
	}
	return found, err
}
