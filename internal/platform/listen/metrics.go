package listen

import (
	"net/http"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// maxScrapes bounds the memory of concurrent scrapes, which need no authentication.
const maxScrapes = 4

// Metrics returns the handler for a component's metrics: those of the registry and of the
// collectors, and lvs_build_info.
func Metrics(component string, registry prometheus.Gatherer, collectors ...prometheus.Collector) http.Handler {
	own := prometheus.NewRegistry()
	own.MustRegister(collectors...)
	own.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "lvs_build_info", Help: "Always 1. The labels identify the program.",
		ConstLabels: prometheus.Labels{"component": component, "version": version.Get(), "goversion": runtime.Version()},
	}, func() float64 { return 1 }))
	// One invalid series must not hide the others, on which alerts depend.
	return promhttp.HandlerFor(prometheus.Gatherers{registry, own},
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxScrapes})
}
