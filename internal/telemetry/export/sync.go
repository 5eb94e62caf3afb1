package export

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var (
	syncEntries = prometheus.NewDesc("lvs_director_sync_entries",
		"IPVS connection entries of the group's ports, while connection sync runs.", []string{"pool", "group", "rack"}, nil)
	syncExpectedEntries = prometheus.NewDesc("lvs_director_sync_expected_entries",
		"A lower estimate of the entries that the group's standbys should have. Only the active director reports it.",
		[]string{"pool", "group", "rack"}, nil)
)

// collectSync sends the series by which an alert compares the directors' connection tables.
func (c *Collector) collectSync(out chan<- prometheus.Metric, ports []telemetry.Port) {
	held, expected := map[telemetry.SyncScope]float64{}, map[telemetry.SyncScope]float64{}
	for i := range ports {
		port := &ports[i]
		scope, syncing := c.SyncScope(port.VIP)
		if !syncing || port.Traffic == nil {
			continue
		}
		held[scope] += float64(port.Traffic.Active) + float64(port.Traffic.Inactive)
		if port.Announced {
			expected[scope] += port.Traffic.SyncedEntries()
		}
	}
	for scope, count := range held {
		to := series{out: out, labels: []string{scope.Pool, strconv.Itoa(scope.Group), scope.Rack}}
		to.gauge(syncEntries, count)
		if count, active := expected[scope]; active {
			to.gauge(syncExpectedEntries, count)
		}
	}
}
