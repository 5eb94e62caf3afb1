package admission

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestAdmitRejectsInvalidPolicies(t *testing.T) {
	for name, tc := range map[string]struct {
		change      func(*v1alpha1.VirtualServerSpec)
		wantReason  string
		wantMessage string
	}{
		"an unknown onFailure":          {change: func(s *v1alpha1.VirtualServerSpec) { s.OnFailure = "Panic" }, wantMessage: "Panic"},
		"a negative drain":              {change: spectest.DrainFor(&metav1.Duration{Duration: -1})},
		"a drain that is too long":      {change: spectest.DrainFor(&metav1.Duration{Duration: 25 * time.Hour}), wantMessage: "25h"},
		"a negative slow start":         {change: spectest.SlowStart(-1)},
		"a slow start that is too long": {change: spectest.SlowStart(2 * time.Hour)},
		"a slow start with fo": {
			change: func(s *v1alpha1.VirtualServerSpec) {
				spectest.SlowStart(time.Minute)(s)
				s.Scheduler = "fo"
			}, wantMessage: "scheduler fo",
		},
		"a slow start with ovf": {
			change: func(s *v1alpha1.VirtualServerSpec) {
				spectest.SlowStart(time.Minute)(s)
				s.Scheduler = "ovf"
			}, wantMessage: "scheduler ovf",
		},
		"a negative quorum":           {change: spectest.QuorumOf(intstr.FromInt32(-1), 0)},
		"a quorum that is too large":  {change: spectest.QuorumOf(intstr.FromInt32(16777216), 0)},
		"more than 100 percent":       {change: spectest.QuorumOf(intstr.FromString("101%"), 0), wantMessage: "101%"},
		"0 percent":                   {change: spectest.QuorumOf(intstr.FromString("0%"), 0)},
		"a number as text":            {change: spectest.QuorumOf(intstr.FromString("3"), 0)},
		"an empty percentage":         {change: spectest.QuorumOf(intstr.FromString(""), 0)},
		"a percentage with a sign":    {change: spectest.QuorumOf(intstr.FromString("+5%"), 0)},
		"a negative hysteresis":       {change: spectest.QuorumOf(intstr.FromInt32(3), -1)},
		"a quorum that is never lost": {change: spectest.QuorumOf(intstr.FromInt32(3), 3), wantMessage: "could never be lost"},
		"a host name as sorry server": {change: spectest.SorryAt("sorry"), wantMessage: "sorry server"},
		"a sorry server that is a real server": {
			change: spectest.SorryAt("192.168.11.135"), wantMessage: "sorry server 192.168.11.135 is also a real server",
		},
		"a sorry server that is not allowed": {
			change: spectest.SorryAt("10.0.0.1"), wantReason: "RealServerNotAllowed",
			wantMessage: `does not allow sorry server 10.0.0.1 in namespace shop`,
		},
		"the VIP as sorry server": {
			change: spectest.SorryAt("192.168.11.200"), wantReason: "RealServerNotAllowed", wantMessage: "sorry server 192.168.11.200 is a VIP",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, rejections := admit(testInput(spectest.NewServer("shop", "web", 0).With(tc.change).Object()))
			if tc.wantReason == "" {
				tc.wantReason = v1alpha1.ReasonInvalid
			}
			if len(rejections) != 1 || rejections[0].Reason != tc.wantReason || !strings.Contains(rejections[0].Message, tc.wantMessage) {
				t.Errorf("rejections = %+v, want %s with %q", rejections, tc.wantReason, tc.wantMessage)
			}
		})
	}
}
