package overview

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestAddRates(t *testing.T) {
	at := func(seconds int64, count uint64) *Overview {
		pod := telemetry.Server{Via: netip.MustParseAddr("192.0.2.31")}
		pod.Traffic = &telemetry.Traffic{Connections: count, Received: telemetry.Volume{Packets: 5 * count}}
		// The readings start at the same time, so only the times of the responses give the right rate.
		responses := map[cluster.Reporter]time.Time{{Component: cluster.Agent, Node: "worker"}: time.Unix(seconds, 0)}
		return &Overview{Responses: responses, Ports: []Port{{Servers: []Server{{Server: pod, Node: "worker"}}}}}
	}
	for name, tc := range map[string]struct {
		earlier *Overview
		want    *telemetry.Rate
	}{
		"steady":        {at(8, 80), &telemetry.Rate{Connections: 10, Packets: 50}},
		"first reading": {nil, nil},
		"new pod":       {&Overview{}, nil},
		"reset":         {at(8, 900), nil},
	} {
		now := at(10, 100)
		now.AddRates(tc.earlier)
		if diff := cmp.Diff(tc.want, now.Ports[0].Servers[0].Traffic.Rate); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
