package passive

import "github.com/prometheus/client_golang/prometheus"

// Register adds the Detector's metrics, whose names start with a prefix such as "lvs_director".
func (d *Detector) Register(registry prometheus.Registerer, prefix string) {
	registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: prefix, Name: "ejected_servers", Help: "Real servers that passive failure detection has taken out of service, counted once per port.",
		}, func() float64 { return float64(len(d.list())) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: prefix, Name: "ejections_total", Help: "Times that passive failure detection has taken a real server out of service.",
		}, func() float64 { return float64(d.total.Load()) }))
}
