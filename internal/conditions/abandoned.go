package conditions

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Left returns the status of a Director whose node has left its pool and been cleaned up. It has no
// addresses, so other directors no longer treat the node as a peer.
func Left(director *v1alpha1.Director, now time.Time) v1alpha1.DirectorStatus {
	set := &conditionSet{previous: director.Status.Conditions, generation: director.Generation, now: now}
	for _, kind := range []string{v1alpha1.ConditionReady, v1alpha1.ConditionCandidate} {
		set.set(kind, metav1.ConditionFalse, v1alpha1.ReasonLeft, "the node has left DirectorPool "+director.Spec.DirectorPoolName)
	}
	return v1alpha1.DirectorStatus{Conditions: set.conditions}
}

// HasLeft reports whether the Director has the status that Left returns.
func HasLeft(director *v1alpha1.Director) bool {
	return slices.ContainsFunc(director.Status.Conditions, func(c metav1.Condition) bool {
		return c.Type == v1alpha1.ConditionReady && c.Reason == v1alpha1.ReasonLeft
	})
}

// Abandoned returns the status of a VirtualServer after the last director of its pool has left. It
// returns false, and the status unchanged, unless the VirtualServer is accepted.
func Abandoned(vs *v1alpha1.VirtualServer, now time.Time) (desired v1alpha1.VirtualServerStatus, changes bool) {
	accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted)
	if accepted == nil || accepted.Status != metav1.ConditionTrue {
		return vs.Status, false
	}
	set := &conditionSet{
		previous: vs.Status.Conditions, generation: vs.Status.ObservedGeneration, now: now,
		conditions: []metav1.Condition{*accepted},
	}
	programmed := set.set(v1alpha1.ConditionProgrammed, metav1.ConditionUnknown, v1alpha1.ReasonNoDirector,
		"the last director has left DirectorPool "+vs.Spec.DirectorPoolName+"; add a node to the pool")
	set.ready(*accepted, programmed, readiness{})
	set.egressReady(Outcome{VirtualServer: vs}, *accepted, programmed)
	desired = *vs.Status.DeepCopy()
	desired.Conditions = set.conditions
	desired.Addresses = nil
	desired.RealServers = nil
	if desired.RealServerCounts != nil {
		desired.RealServerCounts.Ready = 0
	}
	if desired.Display != nil {
		desired.Display.Directors = ""
		desired.Display.Health = Health(desired.Conditions).Word()
		if desired.RealServerCounts != nil {
			desired.Display.RealServers = fmt.Sprintf("0/%d", desired.RealServerCounts.Total)
		}
	}
	return desired, true
}
