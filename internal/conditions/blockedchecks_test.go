package conditions

import (
	"net/netip"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestUnansweredChecksPointToANetworkPolicy(t *testing.T) {
	for name, tc := range map[string]struct {
		errors         [2]string
		pod, unready   string
		deadNode, want bool
	}{
		"dropped":           {errors: [2]string{"timed out", "timed out"}, pod: "db", want: true},
		"rejected":          {errors: [2]string{"connection refused", "host unreachable"}, pod: "db", want: true},
		"a replica answers": {errors: [2]string{"timed out", "status 503"}, pod: "db"},
		"hosts":             {errors: [2]string{"timed out", "timed out"}},
		"unready pods":      {errors: [2]string{"timed out", "timed out"}, pod: "db", unready: "not ready"},
		"a dead node":       {errors: [2]string{"timed out", "timed out"}, pod: "db", deadNode: true},
	} {
		f := newFarm(pods("192.168.11.200"))
		first := member{addr: "10.0.0.1", pod: tc.pod, weight: 1, health: health.Down, unready: tc.unready}
		second := first
		second.addr = "10.0.0.2"
		service := f.addService("192.168.11.200", 80, plan.Policy{}, first, second)
		if tc.deadNode {
			checks := f.out.Addresses[service.Key.Addr].Desired.Checks
			for _, m := range []member{first, second} {
				key := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr(m.addr), Port: 80}
				checks[key] = append(checks[key], plan.Check{Probe: health.Probe{Target: health.Target{Type: health.Node}}})
			}
		}
		f.out.Report = func(probe health.Probe) health.Report {
			if probe.Target.Addr.String() == second.addr {
				return health.Report{Status: health.Down, RedactedError: tc.errors[1]}
			}
			return health.Report{Status: health.Down, RedactedError: tc.errors[0]}
		}
		f.evaluate()
		ready := meta.FindStatusCondition(VirtualServer(f.out).Conditions, v1alpha1.ConditionReady)
		names := strings.Contains(ready.Message, "NetworkPolicy") && strings.Contains(ready.Message, "Overrule")
		if ready.Reason != v1alpha1.ReasonAllRealServersDown || names != tc.want {
			t.Errorf("%s: got %s with the message %q", name, ready.Reason, ready.Message)
		}
	}
}
