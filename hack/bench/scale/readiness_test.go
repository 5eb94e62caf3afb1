package main

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestRolesOf(t *testing.T) {
	director := func(node string, groups int, conditions ...string) v1alpha1.Director {
		d := v1alpha1.Director{Spec: v1alpha1.DirectorSpec{NodeName: node}}
		d.Status.Groups = make([]v1alpha1.GroupStatus, groups)
		for _, kind := range conditions {
			d.Status.Conditions = append(d.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue})
		}
		return d
	}
	const candidate, synced = v1alpha1.ConditionCandidate, v1alpha1.ConditionConnectionsSynced
	standby := director("a", 0, candidate, synced)
	if active, other, err := rolesOf([]v1alpha1.Director{standby, director("b", 1, candidate, synced)}); active != "b" || other != "a" || err != nil {
		t.Errorf("rolesOf() = %q, %q, %v, want b and a", active, other, err)
	}
	for name, second := range map[string]v1alpha1.Director{
		"no active director":           director("b", 0, candidate, synced),
		"connections not synchronized": director("b", 1, candidate),
		"kernel answers":               director("b", 1, candidate, synced, v1alpha1.ConditionKernelAnswers),
		"not a candidate":              director("b", 1, synced),
	} {
		if _, _, err := rolesOf([]v1alpha1.Director{standby, second}); err == nil {
			t.Errorf("%s: rolesOf() = nil, want an error", name)
		}
	}
}
