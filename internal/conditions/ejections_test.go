package conditions

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

func TestReasonAndEventsOfAnEjection(t *testing.T) {
	const failed = "ejected: new connections and a probe failed: no answer"
	down := Event{Warning, EventRealServersDown, "1 of 2 real servers down: 10.244.0.1 (web-1)"}
	for name, tc := range map[string]struct {
		ejection ejection.Ejection
		reason   string
		events   []Event
	}{
		"of a server": {ejection.Ejection{Cause: "no answer"}, failed, []Event{{Warning, EventRealServerEjected, "10.244.0.1 (web-1) is " + failed}, down}},
		"of a node":   {ejection.Ejection{Cause: "its node does not answer", OfNode: true}, "its node does not answer", []Event{down}},
	} {
		f := newFarm(pods("192.168.11.200"))
		service := f.addService("192.168.11.200", 80, plan.Policy{},
			member{addr: "10.244.0.1", pod: "web-1", weight: 1, health: health.Up}, member{addr: "10.244.0.2", pod: "web-2", weight: 1, health: health.Up})
		before := VirtualServer(f.out)
		server := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr("10.244.0.1"), Port: 80}
		f.out.Addresses[vip].Desired.State.Guard[netstate.GuardKey{}] = netstate.Present{}
		f.ejected = ejection.Set{server: tc.ejection}
		f.evaluate()
		after := VirtualServer(f.out)
		if got := after.RealServers[0].Reason; got != tc.reason {
			t.Errorf("%s: the reason is %q, want %q", name, got, tc.reason)
		}
		if diff := cmp.Diff(tc.events, Events(before, after)); diff != "" {
			t.Errorf("%s: events (-want +got):\n%s", name, diff)
		}
	}
}
