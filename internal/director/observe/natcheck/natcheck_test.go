package natcheck

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestMissingRepliesReachTheStatus(t *testing.T) {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}
	server := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr("10.0.0.5"), Port: 8080}
	desired := plan.Desired{Stored: plan.Stored{Key: service.Key, State: netstate.New()}}
	desired.Gateway = netip.MustParsePrefix("10.0.0.1/24")
	desired.State.Services[service] = netstate.Service{}
	desired.State.Destinations[server] = netstate.Destination{Method: netstate.NAT, Weight: 1}
	var traffic telemetry.Traffic
	var readErr error
	var changed []netstate.Key
	c := New(Config{
		Plans: func() []plan.Desired { return []plan.Desired{desired} },
		Statistics: func(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]telemetry.Statistics, error) {
			destinations := map[netip.AddrPort]telemetry.Traffic{netip.AddrPortFrom(server.Addr, server.Port): traffic}
			return map[netstate.ServiceKey]telemetry.Statistics{service: {Destinations: destinations}}, readErr
		},
		Reach:   func(netip.Addr) (plan.Reach, bool) { return plan.Reach{Link: "eth1"}, true },
		Changed: func(key netstate.Key) { changed = append(changed, key) },
	})
	// A canceled context keeps the host's firewall out of the diagnosis.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	vip := []netstate.Key{service.Key}
	for _, step := range []struct {
		name                 string
		connections, replies uint64
		err                  error
		changed              []netstate.Key
		reason               string
	}{
		{name: "idle"},
		{name: "handshakes in progress", connections: 3},
		{name: "no reply", connections: 3, changed: vip, reason: v1alpha1.ReasonNoReply},
		{name: "still none", connections: 4, reason: v1alpha1.ReasonNoReply},
		{name: "unreadable counters", err: errors.New("timed out"), reason: v1alpha1.ReasonNoReply},
		{name: "a reply", connections: 5, replies: 1, changed: vip},
	} {
		traffic = telemetry.Traffic{Connections: step.connections, Sent: &telemetry.Volume{Packets: step.replies}}
		readErr, changed = step.err, nil
		c.poll(ctx)
		var address conditions.Address
		c.Annotate(service.Key.Addr, &address)
		failure := address.Broken[server]
		if failure.Reason != step.reason || !slices.Equal(changed, step.changed) {
			t.Errorf("%s: reason %q, changed %v; want %q, %v", step.name, failure.Reason, changed, step.reason, step.changed)
		}
		if step.reason != "" && !strings.HasSuffix(failure.Message, "must be 10.0.0.1") {
			t.Errorf("%s: the message %q does not name the gateway", step.name, failure.Message)
		}
	}
}
