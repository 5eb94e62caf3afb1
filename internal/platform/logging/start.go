package logging

import (
	"io"
	"log/slog"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
)

// Start returns a program's log, which all libraries write to as well. A program calls it once.
func Start(out io.Writer, level slog.Level) *slog.Logger {
	log := slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level}))
	slog.SetDefault(log)
	libraries := logr.FromSlogHandler(WithoutRepeats(log.Handler()))
	ctrl.SetLogger(libraries)
	klog.SetLogger(libraries)
	return log
}
