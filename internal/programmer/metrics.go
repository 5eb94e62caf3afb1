package programmer

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Metrics are a Worker's Prometheus metrics. A nil *Metrics records nothing.
type Metrics struct {
	passes     prometheus.Histogram
	operations *prometheus.CounterVec
}

// NewMetrics creates and registers the metrics.
func NewMetrics(registry prometheus.Registerer) *Metrics {
	m := &Metrics{
		passes: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "lvs_director_pass_duration_seconds",
			Help:    "Time to reconcile one VIP with the kernel.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 4, 8),
		}),
		operations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lvs_director_kernel_operations_total",
			Help: "Changes made to the kernel, by verb and result.",
		}, []string{"verb", "result"}),
	}
	registry.MustRegister(m.passes, m.operations)
	return m
}

func (m *Metrics) reconcile(d time.Duration, err error) {
	if m == nil || err != nil {
		return
	}
	m.passes.Observe(d.Seconds())
}

func (m *Metrics) operation(op netstate.Op, err error) {
	if m == nil {
		return
	}
	result := "done"
	if err != nil {
		result = "failed"
	}
	m.operations.WithLabelValues(verb(op), result).Inc()
}

// verb returns the metric label of an operation. It omits the entry, to bound the cardinality.
func verb(op netstate.Op) string {
	switch op := op.(type) {
	case netstate.GuardChange:
		return op.Verb.String() + " guard"
	case netstate.AddressChange:
		return op.Verb.String() + " address"
	case netstate.ServiceChange:
		return op.Verb.String() + " service"
	case netstate.DestinationChange:
		return op.Verb.String() + " destination"
	default:
		return "other"
	}
}
