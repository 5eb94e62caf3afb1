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
