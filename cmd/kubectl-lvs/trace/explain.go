package trace

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

// StopsOnDirector reports whether the client's packets entered a director, and did not leave.
func (r *Report) StopsOnDirector() bool {
	return r != nil && r.Problem != nil && r.Problem.Cause == CauseDroppedOnDirector
}

// explainingSteps lists the steps of package diagnose whose failure leads to a gap.
var explainingSteps = map[string][]string{
	CauseNothingArrived:    {"routed"},
	CauseDroppedOnDirector: {"firewall", "programmed", "servers"},
}

// Explain replaces the likely causes of a gap if the diagnosis of the same port has found the real one.
func (r *Report) Explain(diagnosis diagnose.Report) {
	if r == nil || r.Problem == nil {
		return
	}
	gap := r.Problem.Cause
	for _, path := range diagnosis.Paths {
		if path.Problem == nil {
			continue
		}
		failed := path.Steps[len(path.Steps)-1].Name
		if !slices.Contains(explainingSteps[gap], failed) {
			continue
		}
		r.Problem = &Problem{Problem: *path.Problem, LikelyCauses: []string{"The step " + failed + " has found the cause."}}
		if r.Problem.Cause == v1alpha1.ReasonDroppedBeforeIPVS {
			r.Problem.Cause = CauseDroppedOnDirector
		}
		r.Summary = strings.Replace(r.Summary, gap, r.Problem.Cause, 1)
		return
	}
}
