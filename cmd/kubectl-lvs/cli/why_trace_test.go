package cli

import (
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/trace"
)

func TestWorkingTraceDoesNotHideAFault(t *testing.T) {
	for combined, want := range map[diagnose.Status]string{diagnose.OK: "It answers.\n", diagnose.Failed: "other connections.\n"} {
		var out strings.Builder
		printTrace(&out, &trace.Report{Status: diagnose.OK, Summary: "It answers."}, combined)
		if !strings.HasSuffix(out.String(), want) {
			t.Errorf("with the status %s, got %q, want it to end with %q", combined, &out, want)
		}
	}
}
