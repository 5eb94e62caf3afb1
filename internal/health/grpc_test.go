package health

import (
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestGRPCCheck(t *testing.T) {
	healthServer := health.NewServer()
	healthServer.SetServingStatus("up", healthpb.HealthCheckResponse_SERVING)
	healthServer.SetServingStatus("down", healthpb.HealthCheckResponse_NOT_SERVING)
	start := func(register bool) string {
		l := listen(t)
		server := grpc.NewServer()
		if register {
			healthpb.RegisterHealthServer(server, healthServer)
		}
		go func() { _ = server.Serve(l) }()
		t.Cleanup(server.Stop)
		return l.Addr().String()
	}
	with, without := start(true), start(false)
	closed := listen(t)
	_ = closed.Close()
	for name, tc := range map[string]struct{ server, service, want string }{
		"the server as a whole":  {with, "", ""},
		"a service":              {with, "up", ""},
		"a service that is down": {with, "down", "gRPC health status NOT_SERVING, expected SERVING"},
		"an unknown service":     {with, "other", `unknown gRPC service "other"`},
		"no health service":      {without, "", "server does not implement grpc.health.v1.Health"},
		"a closed port":          {closed.Addr().String(), "", "connection refused"},
		"another protocol":       {rawServer(t, "HTTP/1.1 400 Bad Request\r\n\r\n", ""), "", "gRPC connection failed: "},
	} {
		t.Run(name, func(t *testing.T) {
			check := v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckGRPC}
			if tc.service != "" {
				check.GRPC = &v1alpha1.GRPCCheck{Service: tc.service}
			}
			wantOutcome(t, checkOnce(t, tc.server, check), tc.want)
		})
	}
}
