package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/trace"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// traceFlags are the flags of why that concern a trace.
type traceFlags struct {
	set     *pflag.FlagSet
	enabled bool
	options trace.Options
}

func (f *traceFlags) addTo(set *pflag.FlagSet) {
	f.set = set
	set.BoolVar(&f.enabled, "trace", false, "Connect from this machine, and show where the nodes see the packets")
	set.DurationVar(&f.options.Wait, "wait", 15*time.Second, "With --trace and --from, how long to observe the client; at most 1m")
	set.StringSliceVar(&f.options.Nodes, "node", nil, "With --trace, capture only on the directors and these nodes")
}

func (f *traceFlags) validate(q diagnose.Query) error {
	observesClient := f.enabled && q.Client.IsValid()
	switch wait := f.options.Wait; {
	case f.set.Changed("node") && !f.enabled:
		return errors.New("--node needs --trace")
	case f.set.Changed("wait") && !observesClient:
		return errors.New("--wait needs --trace and --from")
	case wait < time.Second || wait > telemetry.MaxTraceWait:
		return fmt.Errorf("--wait %s is not between 1s and %s", wait, telemetry.MaxTraceWait)
	default:
		return nil
	}
}

// tracedReport has the status of the probes and the trace together.
type tracedReport struct {
	diagnose.Report
	Trace *trace.Report `json:"trace,omitempty"`
}

// whyWithTrace traces first, so that the other steps can test the client's address as the nodes see it.
func (s *session) whyWithTrace(ctx context.Context, q diagnose.Query, o trace.Options) error {
	state, err := s.stateFor(ctx, q)
	if err != nil {
		return err
	}
	q.Client = q.Client.Unmap().WithZone("")
	o.Waiting = func(target telemetry.Target) {
		printLine(s.stderr, "Waiting %s for packets from %s to %s. Run the client now.", o.Wait, q.Client, target)
	}
	traced, gaps, err := trace.Run(ctx, s.client, state, q, o)
	if err != nil {
		return err
	}
	if traced != nil {
		q.Target = traced.Target
		q.ClientDropped = traced.StopsOnDirector()
		if traced.Client.IsValid() {
			q.Client = traced.Client
		}
	}
	report := tracedReport{Trace: traced}
	if report.Report, err = diagnose.Run(ctx, s.client, state, q); err != nil {
		return err
	}
	traced.Explain(report.Report)
	report.Gaps = cluster.MergeGaps(report.Gaps, gaps...)
	// The probes cover all servers, so one working connection does not refute their fault.
	if traced != nil && report.Status != diagnose.Failed {
		report.Status = traced.Status
	}
	printText := func() {
		printReport(s.stdout, report.Report)
		printTrace(s.stdout, traced, report.Status)
		s.warn(report.Gaps)
	}
	if err := s.print(report, printText); err != nil {
		return err
	}
	return exitStatuses[report.Status]
}

func printTrace(out io.Writer, report *trace.Report, combined diagnose.Status) {
	if report == nil {
		return
	}
	fmt.Fprint(out, "\nTrace:\n")
	printSteps(out, report.Hops)
	fmt.Fprintln(out)
	printLine(out, "%s", report.Summary)
	if combined != report.Status {
		fmt.Fprintln(out, "The fault above the trace remains, and can affect other connections.")
	}
	if report.Problem == nil {
		return
	}
	fmt.Fprintln(out, "Likely causes:")
	for _, cause := range report.Problem.LikelyCauses {
		printLine(out, "  - %s", cause)
	}
	printRemedy(out, &report.Problem.Problem)
}
