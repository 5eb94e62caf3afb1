package health

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// mostMessage bounds an answer, in bytes: the right one has two.
const mostMessage = 4 << 10

// readGRPC reads a check by the protocol that Kubernetes' own gRPC probes use
// (github.com/grpc/grpc, doc/health-checking.md).
func readGRPC(check *v1alpha1.HealthCheck) (try, error) {
	config, err := tlsConfig(check.TLS, "")
	if err != nil {
		return nil, err
	}
	service := ""
	if check.GRPC != nil {
		service = check.GRPC.Service
	}
	return plain(func(ctx context.Context, server netip.AddrPort) error {
		transport := insecure.NewCredentials()
		if config != nil {
			transport = credentials.NewTLS(named(config, server))
		}
		var dialErr error
		client, err := grpc.NewClient("passthrough:///"+server.String(),
			grpc.WithTransportCredentials(transport),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				conn, err := dial(ctx, server, nil)
				dialErr = err
				return conn, err
			}),
			grpc.WithNoProxy(), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(), grpc.WithUserAgent(userAgent),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(mostMessage)), grpc.WithMaxHeaderListSize(mostHeaders),
		)
		if err != nil {
			return err
		}
		answer, err := healthpb.NewHealthClient(client).Check(ctx, &healthpb.HealthCheckRequest{Service: service})
		_ = client.Close()
		switch {
		case err != nil:
			return grpcError(ctx, err, dialErr, service)
		case answer.GetStatus() != healthpb.HealthCheckResponse_SERVING:
			return failed(fmt.Sprintf("it answered %s, expected SERVING", answer.GetStatus()))
		default:
			return nil
		}
	}), nil
}

// grpcError replaces an error of a call by the words that users see. Connecting is why no
// connection was made.
func grpcError(ctx context.Context, err, connecting error, service string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	switch code := status.Code(err); code {
	case codes.Unavailable:
		if connecting != nil {
			return connecting
		}
		return failure{"no gRPC connection", ": " + quoted(status.Convert(err).Message())}
	case codes.Unimplemented:
		return failed("it does not offer grpc.health.v1.Health")
	case codes.NotFound:
		return failed("it does not know the service " + quoted(service))
	default:
		return failure{"it answered " + code.String(), ": " + quoted(status.Convert(err).Message())}
	}
}
