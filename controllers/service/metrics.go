package service

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	// maxCounted limits the free addresses of a family that a scrape visits. Beyond it, all without a holder count as free.
	maxCounted = 1024
	// collectTimeout limits how long a scrape waits for caches that are still being filled.
	collectTimeout = 5 * time.Second
)

var (
	usedAddresses = prometheus.NewDesc("lvs_range_used_addresses", "Addresses of the range that Services hold.", []string{"pool", "range"}, nil)
	freeAddresses = prometheus.NewDesc("lvs_range_free_addresses",
		"Addresses that new Services can get, in the range's scarcer family. Those reserved for deleted Services count as free.",
		[]string{"pool", "range"}, nil)
)

// Describe implements prometheus.Collector.
func (c *Counter) Describe(out chan<- *prometheus.Desc) {
	out <- usedAddresses
	out <- freeAddresses
}

// Collect implements prometheus.Collector. Only the leader among the managers has series.
// It counts the free addresses now, because they also depend on nodes, VirtualServers and the time.
func (c *Counter) Collect(out chan<- prometheus.Metric) {
	c.mu.Lock()
	counted := maps.Clone(c.ranges)
	c.mu.Unlock()
	if len(counted) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	allocator, err := c.Services.allocator(ctx)
	if err != nil {
		out <- prometheus.NewInvalidMetric(freeAddresses, err)
		return
	}
	for _, source := range allocator.Sources {
		ranges := counted[source.Pool]
		i := slices.IndexFunc(ranges, func(r v1alpha1.RangeStatus) bool { return r.Name == source.Name })
		if i < 0 {
			continue // The entry is newer than the last count.
		}
		free, exact := c.Services.claims.free(allocator, source)
		if !exact {
			free = max(free, int(ranges[i].Addresses-ranges[i].Used))
		}
		if ctx.Err() != nil {
			return // After a failed lookup, the allocator takes an address for used.
		}
		out <- prometheus.MustNewConstMetric(usedAddresses, prometheus.GaugeValue, float64(ranges[i].Used), source.Pool, source.Name)
		out <- prometheus.MustNewConstMetric(freeAddresses, prometheus.GaugeValue, float64(free), source.Pool, source.Name)
	}
}

// publish replaces the ranges of a pool in the metrics.
func (c *Counter) publish(pool string, ranges []v1alpha1.RangeStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ranges == nil {
		c.ranges = map[string][]v1alpha1.RangeStatus{}
	}
	c.ranges[pool] = ranges
	if len(ranges) == 0 {
		delete(c.ranges, pool)
	}
}
