package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

func printReport(out io.Writer, report diagnose.Report) {
	for i, path := range report.Paths {
		if i > 0 {
			fmt.Fprintln(out)
		}
		printSteps(out, path.Steps)
		fmt.Fprintln(out)
		printLine(out, "%s", path.Summary)
		if path.Problem != nil {
			printRemedy(out, path.Problem)
		}
	}
}

func printSteps(out io.Writer, steps []diagnose.Step) {
	marks := map[diagnose.Status]string{diagnose.OK: "ok", diagnose.Failed: "FAIL", diagnose.Unknown: "?", diagnose.Skipped: "-"}
	var rows [][]string
	for _, step := range steps {
		mark := marks[step.Status]
		if step.Untested {
			mark = "untested"
		}
		rows = append(rows, []string{mark, step.Name, step.Observed[0]})
		for _, detail := range step.Observed[1:] {
			rows = append(rows, []string{"", "", "  " + detail})
		}
	}
	printTable(out, rows)
}

func printRemedy(out io.Writer, problem *diagnose.Problem) {
	printLine(out, "%s:", problem.Remedy)
	printLine(out, "    %s", problem.Command)
	printLine(out, "See %s", problem.Link)
}

// suggestTrace prints the next command if the report has no fault. Networks treat the directors' probes differently from clients,
// so a client can still fail. subject is the argument that the user gave for q.
func suggestTrace(out io.Writer, report diagnose.Report, subject string, q diagnose.Query) {
	hasIncomingPath := slices.ContainsFunc(report.Paths, func(path diagnose.Path) bool { return !path.Egress })
	if report.Status == diagnose.Failed || !hasIncomingPath {
		return
	}
	command := diagnose.WhyCommand(subject) + " --trace"
	if q.Service != "" || q.VirtualServer != "" {
		command += " -n " + q.Namespace
	}
	hasTCP := slices.ContainsFunc(report.Paths, func(path diagnose.Path) bool { return strings.Contains(path.Subject, "/TCP") })
	if q.Client.IsValid() {
		command += " --from " + q.Client.String()
	} else if !hasTCP {
		command += " --from CLIENT"
	}
	printLine(out, "If a client still fails, follow a real connection:")
	printLine(out, "    %s", command)
}
