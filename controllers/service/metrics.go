package service

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

var (
	usedAddresses = prometheus.NewDesc("lvs_range_used_addresses", "Addresses of the range that Services hold.", []string{"pool", "range"}, nil)
	freeAddresses = prometheus.NewDesc("lvs_range_free_addresses", "Addresses of the range that no Service holds.", []string{"pool", "range"}, nil)
)

// Describe implements prometheus.Collector.
func (c *Counter) Describe(out chan<- *prometheus.Desc) {
	out <- usedAddresses
	out <- freeAddresses
}

// Collect implements prometheus.Collector. Only the leader among the managers has series.
func (c *Counter) Collect(out chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for pool, ranges := range c.ranges {
		for _, r := range ranges {
			out <- prometheus.MustNewConstMetric(usedAddresses, prometheus.GaugeValue, float64(r.Used), pool, r.Name)
			out <- prometheus.MustNewConstMetric(freeAddresses, prometheus.GaugeValue, float64(r.Addresses-r.Used), pool, r.Name)
		}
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
