package preflight

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// earlyTakeover warns of each live standby that would take over late. The condition's message has the remedy.
func earlyTakeover(directors []v1alpha1.Director) (warnings []Result) {
	const name = "early takeover"
	var ready []Result
	for i := range directors {
		all := directors[i].Status.Conditions
		switch c := meta.FindStatusCondition(all, v1alpha1.ConditionEarlyTakeover); {
		case c == nil, meta.IsStatusConditionFalse(all, v1alpha1.ConditionAlive):
		case c.Status == metav1.ConditionTrue:
			ready = []Result{{Name: name, Status: OK, Message: "standbys can replace a dead director before its Lease expires"}}
		default:
			warnings = append(warnings, Result{Name: name, Status: Warning, Message: directors[i].Name + ": " + c.Message})
		}
	}
	if len(warnings) == 0 {
		return ready
	}
	return warnings
}
