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

// Explain replaces the likely causes of such a gap if the diagnosis of the same port has found the real one.
func (r *Report) Explain(diagnosis diagnose.Report) {
	if !r.StopsOnDirector() {
		return
	}
	for _, path := range diagnosis.Paths {
		if path.Problem == nil {
			continue
		}
		failed := path.Steps[len(path.Steps)-1].Name
		if !slices.Contains([]string{"firewall", "programmed", "servers"}, failed) {
			continue
		}
		r.Problem = &Problem{Problem: *path.Problem, LikelyCauses: []string{"The step " + failed + " has found the cause."}}
		if r.Problem.Cause == v1alpha1.ReasonDroppedBeforeIPVS {
			r.Problem.Cause = CauseDroppedOnDirector
		}
		r.Summary = strings.TrimSuffix(r.Summary, CauseDroppedOnDirector) + r.Problem.Cause
		return
	}
}
