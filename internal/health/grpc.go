package health

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// maxMessageBytes limits a response. A valid one has two bytes.
const maxMessageBytes = 4 << 10

// parseGRPC builds a check that uses the same protocol as Kubernetes' gRPC probes
// (github.com/grpc/grpc, doc/health-checking.md).
func parseGRPC(check *v1alpha1.HealthCheck) (checkFunc, error) {
	config, err := tlsConfig(check.TLS, "")
	if err != nil {
		return nil, err
	}
	service := ""
	if check.GRPC != nil {
		service = check.GRPC.Service
	}
	return passFail(func(ctx context.Context, server netip.AddrPort) error {
		transport := insecure.NewCredentials()
		if config != nil {
			transport = credentials.NewTLS(forServer(config, server))
		}
		// gRPC dials in its own goroutine, which can outlive the call and Close.
		var dialErr atomic.Pointer[error]
		dialErr.Store(new(error))
		client, err := grpc.NewClient("passthrough:///"+server.String(),
			grpc.WithTransportCredentials(transport),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				conn, err := dial(ctx, server, nil)
				dialErr.Store(&err)
				return conn, err
			}),
			grpc.WithNoProxy(), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(), grpc.WithUserAgent(userAgent),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)), grpc.WithMaxHeaderListSize(maxHeaderBytes),
		)
		if err != nil {
			return err
		}
		response, err := healthpb.NewHealthClient(client).Check(ctx, &healthpb.HealthCheckRequest{Service: service})
		_ = client.Close()
		switch {
		case err != nil:
			return grpcError(ctx, err, *dialErr.Load(), service)
		case response.GetStatus() != healthpb.HealthCheckResponse_SERVING:
			return failed(fmt.Sprintf("gRPC health status %s, expected SERVING", response.GetStatus()))
		default:
			return nil
		}
	}), nil
}

// grpcError converts the error of a call to a message for users. dialErr is the dialer's error, if
// any.
func grpcError(ctx context.Context, err, dialErr error, service string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	switch code := status.Code(err); code {
	case codes.Unavailable:
		if dialErr != nil {
			return dialErr
		}
		return failure{"gRPC connection failed", ": " + quoted(status.Convert(err).Message())}
	case codes.Unimplemented:
		return failed("server does not implement grpc.health.v1.Health")
	case codes.NotFound:
		return failed("unknown gRPC service " + quoted(service))
	default:
		return failure{"gRPC error " + code.String(), ": " + quoted(status.Convert(err).Message())}
	}
}
