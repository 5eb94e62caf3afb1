package conditions

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestColumnShowsTheHealthOfTheWorstPort(t *testing.T) {
	vs := web()
	vs.Spec.Ports = append(vs.Spec.Ports, v1alpha1.Port{Port: 443, Protocol: "TCP"})
	only := func(reason string) map[netstate.ServiceKey]Failure {
		return map[netstate.ServiceKey]Failure{{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 443}: {Reason: reason}}
	}
	for want, tc := range map[string]struct {
		servers health.Report
		change  func(*Address)
	}{
		"Healthy":                     {servers: up()},
		"Unknown: Pending":            {},
		"Failing: AllRealServersDown": {servers: down()},
		"Failing: TargetPortClosed":   {up(), func(a *Address) { a.Handshakes = map[uint16]string{443: v1alpha1.ReasonTargetPortClosed} }},
		"Unknown: ClientsUnanswered":  {up(), func(a *Address) { a.Handshakes = map[uint16]string{443: v1alpha1.ReasonClientsUnanswered} }},
		"Failing: DroppedBeforeIPVS":  {up(), func(a *Address) { a.Dropped = only(v1alpha1.ReasonDroppedBeforeIPVS) }},
		"Failing: KernelError":        {up(), func(a *Address) { a.Programmed, a.Refused = false, only(v1alpha1.ReasonKernelError) }},
	} {
		results := map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": up(), "192.168.11.135:443": tc.servers, "192.168.11.138:443": tc.servers}
		in := scene{vs: vs, results: results, address: tc.change}.outcome()
		ports, column := Ports(in.Addresses[vip], in.Report), VirtualServer(in).Display.Health
		if ports[0].Health.String() != "Healthy" || ports[1].Health.String() != want || column != ports[1].Health.Word() {
			t.Errorf("the ports are %q and %q, and the column is %q; want only the second to be %q", ports[0].Health, ports[1].Health, column, want)
		}
	}
}

func TestDirectorState(t *testing.T) {
	ready := []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}}
	unfit := append([]metav1.Condition{{Type: v1alpha1.ConditionCandidate, Status: metav1.ConditionFalse}}, ready...)
	groups := []v1alpha1.GroupStatus{{}}
	for want, status := range map[string]v1alpha1.DirectorStatus{
		"Active": {Conditions: ready, Groups: groups}, "Active,NotReady": {Groups: groups}, "Standby": {Conditions: ready}, "Standby,NotReady": {Conditions: unfit},
	} {
		if alive, dead := DirectorState(&status, true), DirectorState(&status, false); alive != want || dead != "Down" {
			t.Errorf("got %s and %s, want %s and Down", alive, dead, want)
		}
	}
}

func TestDirectorIgnoresTheStateThatAnotherWrites(t *testing.T) {
	cached := &v1alpha1.Director{Status: v1alpha1.DirectorStatus{Display: &v1alpha1.DirectorDisplay{Active: "1/1 groups", State: "Active"}}}
	if DirectorDiffers(cached, v1alpha1.DirectorStatus{Display: &v1alpha1.DirectorDisplay{Active: "1/1 groups"}}) || cached.Status.Display.State == "" {
		t.Errorf("the state causes a write, or was removed from the cache: %+v", cached.Status.Display)
	}
}
