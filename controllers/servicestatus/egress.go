package servicestatus

import (
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
)

// setEgressReady sets or removes v1alpha1.ConditionServiceEgressReady, and reports whether that is a change.
func setEgressReady(conditions *[]metav1.Condition, o observation, now time.Time) bool {
	settings, err := annotation.Egress(o.service, nil)
	requested := settings != nil || err != nil
	if !requested || addressCondition(o.service) == nil {
		return meta.RemoveStatusCondition(conditions, v1alpha1.ConditionServiceEgressReady)
	}
	worst := pending("the Service has no VirtualServer yet")
	for i := range o.servers {
		result := egressResult(&o.servers[i], settings)
		// Either family's message may name connections without the VIP.
		bothWork := result.Status == metav1.ConditionTrue && worst.Status == metav1.ConditionTrue
		saysMore := bothWork && len(result.Message) > len(worst.Message)
		if i == 0 || severity(result) > severity(worst) || saysMore {
			worst = result
		}
	}
	if err != nil {
		worst = failed(v1alpha1.ReasonInvalid, err.Error())
	}
	worst.Type = v1alpha1.ConditionServiceEgressReady
	worst.ObservedGeneration = o.service.Generation
	worst.LastTransitionTime = metav1.NewTime(now)
	return meta.SetStatusCondition(conditions, worst)
}

func egressResult(vs *v1alpha1.VirtualServer, settings *v1alpha1.Egress) metav1.Condition {
	reported := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionEgressReady)
	if reported == nil || reported.ObservedGeneration != vs.Generation || !equality.Semantic.DeepEqual(vs.Spec.Egress, settings) {
		return pending("no director has reported on the current egress of VirtualServer " + vs.Name)
	}
	return *reported
}
