package agent

import (
	"io"
	"log/slog"

	"google.golang.org/grpc/grpclog"

	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

// startLog sets up the agent's log, and keeps lines of text out of one in JSON.
func startLog(stderr io.Writer, o options) *slog.Logger {
	log := logging.Start(stderr, o.logLevel, o.logFormat)
	if o.logFormat == logging.JSON {
		redirectGRPC(log)
	}
	return log
}

// redirectGRPC logs the errors of the container runtime's client, which gRPC would write to standard
// error as text. It must run before the first use of gRPC.
func redirectGRPC(log *slog.Logger) {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, slog.NewLogLogger(log.Handler(), slog.LevelError).Writer()))
}
