package servicestatus

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestPortMismatchNamesTheTargetPort(t *testing.T) {
	for _, tc := range []struct {
		target          string
		resolved, named bool
	}{{"htpp", false, true}, {"web", true, false}, {"8080", false, false}} {
		o := working()
		reports(condition("Ready", "False", v1alpha1.ReasonServicePortMismatch))(&o)
		o.service.Spec.Ports[0].TargetPort = intstr.Parse(tc.target)
		if !tc.resolved {
			o.slices[0].Ports = nil
		}
		if got := readyCondition(o).Message; strings.Contains(got, `named "`+tc.target) != tc.named {
			t.Errorf("%+v: the message is %q", tc, got)
		}
	}
}
