package staleflows

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestOnlyADrainingTunnelGetsADestination(t *testing.T) {
	const drain = 5 * time.Minute
	silence := func(active, _ *director) { _ = active.stop() }
	for name, tc := range map[string]struct {
		method    netstate.Method
		inPlan    bool
		meanwhile func(active, standby *director)
		takeover  bool
		want      int64
	}{
		"a reported drain":               {method: netstate.TUN, want: 1},
		"direct routing":                 {method: netstate.DR},
		"no answer":                      {method: netstate.TUN, meanwhile: silence},
		"no answer, and a takeover":      {method: netstate.TUN, meanwhile: silence, takeover: true, want: 1},
		"a server that awaits its check": {method: netstate.TUN, inPlan: true, meanwhile: silence, takeover: true},
		"a server that is not draining":  {method: netstate.TUN, meanwhile: func(active, _ *director) { active.drainEnd.Store(0) }},
		"a server whose drain has ended": {method: netstate.TUN, meanwhile: func(active, _ *director) { active.has(a) }, takeover: true},
	} {
		pair(t, func(t *testing.T, active, standby *director) {
			state := wire.State(t, vip, a, b)
			for key := range state.Destinations {
				state.Destinations[key] = netstate.Destination{Method: tc.method}
			}
			active.Program(state)
			end := time.Now().Add(drain).Unix()
			active.drainEnd.Store(end)
			standby.Program(wire.State(t, vip, a))
			if !tc.inPlan {
				standby.drainTimeout.Store(int64(drain))
			}
			if tc.meanwhile != nil {
				tc.meanwhile(active, standby)
			}
			record := toB(1)
			record.Flags = syncwire.MethodFlags(tc.method)
			active.syncs(record)
			time.Sleep(time.Second)
			if tc.takeover {
				takeOver(active, standby)
			}
			time.Sleep(time.Minute)
			calls, late := standby.resumed.Load(), standby.resumedUntil.Load()-end
			if calls != tc.want || calls > 0 && (late < 0 || late > 1) {
				t.Errorf("with %s: %d calls for %d s beyond the drain, want %d", name, calls, late, tc.want)
			}
		})
	}
}
