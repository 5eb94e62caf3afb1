package conditions

import (
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestFailingHandshakesOnlyAddAConditionAndAnEvent(t *testing.T) {
	status := func(servers health.Report, failing map[uint16]string) v1alpha1.VirtualServerStatus {
		results := map[string]health.Report{"192.168.11.135:80": servers, "192.168.11.138:80": servers}
		return VirtualServer(scene{vs: web(), results: results, address: func(a *Address) { a.Handshakes = failing }}.outcome())
	}
	for name, c := range map[string]struct {
		servers health.Report
		port    uint16
		reason  string
		want    []EventType
	}{
		"closed":                       {up(), 80, v1alpha1.ReasonTargetPortClosed, []EventType{Warning}},
		"stopped":                      {up(), 80, v1alpha1.ReasonHandshakesStopped, []EventType{Warning}},
		"undecided":                    {up(), 80, v1alpha1.ReasonClientsUnanswered, []EventType{Normal}},
		"another VirtualServer's port": {up(), 81, v1alpha1.ReasonHandshakesStopped, nil},
		"not ready":                    {down(), 80, v1alpha1.ReasonHandshakesStopped, nil},
	} {
		before := status(c.servers, nil)
		after := status(c.servers, map[uint16]string{c.port: c.reason})
		var got []EventType
		for _, event := range slices.Concat(Events(before, after), Events(after, after), Events(after, before)) {
			got = append(got, event.Type)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the events are %v, want %v", name, got, c.want)
		}
		if others := after.Conditions[:len(after.Conditions)-len(c.want)]; !slices.Equal(others, before.Conditions) {
			t.Errorf("%s: the other conditions are %v, want %v", name, others, before.Conditions)
		}
	}
}
