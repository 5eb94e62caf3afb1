package drain

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var host = Subject{Address: netip.MustParseAddr("192.0.2.9")}

func portWith(active, weight uint32) []overview.Port {
	return []overview.Port{{Live: true, Servers: []overview.Server{{Server: telemetry.Server{
		Kind: telemetry.RealServer, Address: netip.AddrPortFrom(host.Address, 80), Weight: weight, Traffic: &telemetry.Traffic{Active: active},
	}}}}}
}

func TestSilenceNeedsEveryCountedConnection(t *testing.T) {
	list := &telemetry.Connections{Total: 1, Connections: []telemetry.Connection{{IdleSeconds: 100}}}
	for name, tc := range map[string]struct {
		ports []overview.Port
		want  bool
	}{
		"all are listed":   {portWith(1, 0), true},
		"one is missing":   {portWith(2, 0), false},
		"still in service": {portWith(1, 1), false},
	} {
		if got := host.Remaining(&overview.Overview{Ports: tc.ports}).AreSilent(list, time.Minute); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestDrainWaitsForAllDirectorsWithBGP(t *testing.T) {
	ports := portWith(0, 0)
	ports[0].Scheduler = string(v1alpha1.SchedulerMaglevHashing)
	for peers, want := range []bool{true, false} {
		other := overview.Director{Ports: portWith(1, 0), BGPPeers: make([]v1alpha1.BGPPeerStatus, peers)}
		if text, done := host.Progress(&overview.Overview{Ports: ports, Directors: []overview.Director{other}}, true); done != want {
			t.Errorf("%d BGP peers: done = %t (%s)", peers, done, text)
		}
	}
}

// A standby keeps its copy of a connection until the idle timeout if it misses the sync message about the end.
func TestDrainIgnoresTheCopiesOfAStandbyThatForwardsNothing(t *testing.T) {
	ports := portWith(0, 0)
	ports[0].Scheduler = string(v1alpha1.SchedulerWeightedRoundRobin)
	standby := overview.Director{Ports: portWith(1, 0), BGPPeers: make([]v1alpha1.BGPPeerStatus, 1)}
	if text, done := host.Progress(&overview.Overview{Ports: ports, Directors: []overview.Director{standby}}, true); !done {
		t.Errorf("the drain is not done: %s", text)
	}
}
