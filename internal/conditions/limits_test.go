package conditions

import (
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestAcceptedNamesTheGapOfALimit(t *testing.T) {
	for _, tc := range []struct {
		scheduler    v1alpha1.Scheduler
		protocol     v1alpha1.Protocol
		usesBGP, gap bool
	}{
		{scheduler: "mh", protocol: "TCP", gap: true},
		{scheduler: "mh", protocol: "UDP"},
		{scheduler: "wrr", protocol: "TCP", usesBGP: true},
		{scheduler: "wrr", protocol: "SCTP"},
		{scheduler: "wrr", protocol: "SCTP", usesBGP: true, gap: true},
	} {
		vs := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{
			Scheduler: tc.scheduler, Ports: []v1alpha1.Port{{Protocol: tc.protocol}}, ConnectionLimit: &v1alpha1.ConnectionLimit{PerSecond: 1},
		}}
		message := new(conditionSet).accepted(Outcome{VirtualServer: vs, UsesBGP: tc.usesBGP}).Message
		if strings.Contains(message, "connectionLimit") != tc.gap {
			t.Errorf("%+v: the message is %q", tc, message)
		}
	}
}

func TestReversedDenialIsNamed(t *testing.T) {
	spec := v1alpha1.VirtualServerSpec{DeniedSources: []v1alpha1.AddressRange{"10.0.0.1-10.0.0.9"}}
	if got := ignoredDenial(&spec); got != "" {
		t.Errorf("ignoredDenial() = %q for a valid range", got)
	}
	spec.DeniedSources = append(spec.DeniedSources, "10.0.1.9-10.0.1.1")
	if got := ignoredDenial(&spec); !strings.Contains(got, "10.0.1.9-10.0.1.1") {
		t.Errorf("ignoredDenial() = %q, want it to name the reversed range", got)
	}
}
