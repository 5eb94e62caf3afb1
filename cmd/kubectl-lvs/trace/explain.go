package trace

import (
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

// Explain replaces the suspicion of a director's firewall if the diagnosis of the same port shows that the director
// does not forward by design.
func (r *Report) Explain(diagnosis diagnose.Report) {
	if r == nil || r.Problem == nil || r.Problem.Cause != CauseDroppedOnDirector {
		return
	}
	for _, path := range diagnosis.Paths {
		if path.Problem == nil {
			continue
		}
		failed := path.Steps[len(path.Steps)-1].Name
		if failed == "programmed" || failed == "servers" || path.Problem.Cause == diagnose.CauseClientNotAllowed {
			r.Summary = strings.TrimSuffix(r.Summary, r.Problem.Cause) + path.Problem.Cause
			r.Problem = &Problem{Problem: *path.Problem, LikelyCauses: []string{"The step " + failed + " has found the cause."}}
		}
	}
}
