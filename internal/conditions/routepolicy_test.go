package conditions

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestOnlyAPoolWithARoutePolicyReportsIt(t *testing.T) {
	for _, hasPolicy := range []bool{false, true} {
		var s conditionSet
		s.routing(&Routing{HasPolicy: hasPolicy})
		if got := meta.IsStatusConditionTrue(s.conditions, v1alpha1.ConditionRoutePolicyEnforced); got != hasPolicy {
			t.Errorf("with HasPolicy %t, RoutePolicyEnforced is %t", hasPolicy, got)
		}
	}
}
