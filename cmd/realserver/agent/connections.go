package agent

import (
	"context"
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// connections are those that the node gives to its pods.
type connections struct {
	hop     *lasthop.LastHop
	sysctls string
}

// Traffic implements controller.Connections.
func (c connections) Traffic(ctx context.Context) (given, answered uint64, err error) {
	return c.hop.Traffic(ctx)
}

// Tracked implements controller.Connections.
func (c connections) Tracked() (entries, most int, err error) {
	return kernel.TrackedConnections(c.sysctls)
}

// export registers metrics that ask the kernel whenever they are read. Where it does not
// answer they have no number.
func (c connections) export(registry prometheus.Registerer) {
	number := func(value float64, err error) float64 {
		if err != nil {
			return math.NaN()
		}
		return value
	}
	registry.MustRegister(
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "lvs_realserver_connections_total",
			Help: "TCP connections that the node gave to its pods.",
		}, func() float64 {
			given, _, err := c.Traffic(context.Background())
			return number(float64(given), err)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "lvs_realserver_tracked_connections",
			Help: "Connections that the kernel of the node tracks.",
		}, func() float64 {
			entries, _, err := c.Tracked()
			return number(float64(entries), err)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "lvs_realserver_tracked_connections_max",
			Help: "Connections that the kernel of the node can track; it drops new ones above that.",
		}, func() float64 {
			_, most, err := c.Tracked()
			return number(float64(most), err)
		}),
	)
}
