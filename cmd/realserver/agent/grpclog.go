package agent

import (
	"io"
	"log/slog"

	"google.golang.org/grpc/grpclog"
)

// redirectGRPC logs the errors of the container runtime's client, which gRPC would write to standard
// error as text. It must run before the first use of gRPC.
func redirectGRPC(log *slog.Logger) {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, slog.NewLogLogger(log.Handler(), slog.LevelError).Writer()))
}
