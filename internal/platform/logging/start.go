package logging

import (
	"io"
	"log/slog"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// Start returns the program's logger, and redirects slog, controller-runtime and klog to it. It
// logs the version. Call it once.
func Start(out io.Writer, level slog.Level, format Format) *slog.Logger {
	log := format.Logger(out, level)
	slog.SetDefault(log)
	libraries := forLibraries(log)
	ctrllog.SetLogger(libraries)
	klog.SetLogger(libraries)
	log.Info("Starting", "version", version.Get())
	return log
}

// forLibraries returns a logger without the lines that libraries repeat, or that report no fault.
func forLibraries(log *slog.Logger) logr.Logger {
	return logr.FromSlogHandler(withoutLateEvents{WithoutRepeats(log.Handler())})
}
