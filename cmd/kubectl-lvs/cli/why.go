package cli

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

var exitStatuses = map[diagnose.Status]error{diagnose.Failed: exitNegative, diagnose.Unknown: exitUnknown}

func (s *session) whyCommand() *cobra.Command {
	var from string
	var tracing traceFlags
	cmd := &cobra.Command{
		Use: "why (ADDRESS[:PORT] | vs/NAME | svc/NAME)", Short: "Find out why a VIP does not answer",
		Long: `Follow a packet from the client to the real servers and back, and stop at the first fault.

Directors and agents open a few TCP connections to the real servers, without sending data.
Unless you name a port, agents also test the way back for connections from the VIP (egress).

Networks can treat clients differently from directors. With --trace, this machine opens one TCP
connection, and the nodes report where they saw its packets. With --from as well, it sends
nothing, and the nodes observe that client's own attempts, which covers UDP and stalled transfers.

Exit status: 0 no fault was found; 1 some or all connections fail; 2 unknown.`,
		Example: `  kubectl lvs why 192.168.11.200:80
  kubectl lvs why svc/web -n shop --trace
  kubectl lvs why 192.168.11.200:53/UDP --trace --from 203.0.113.7`,
		Args: oneArgument, ValidArgsFunction: s.complete(s.queries),
		RunE: s.connected(func(ctx context.Context, args []string) error {
			q, err := diagnose.ParseQuery(args[0], s.namespace)
			if err != nil {
				return err
			}
			if q.Client, err = netip.ParseAddr(from); from != "" && err != nil {
				return fmt.Errorf("--from %q is not an IP address", from)
			}
			if err := tracing.validate(q); err != nil {
				return err
			}
			if tracing.enabled {
				return s.whyWithTrace(ctx, q, tracing.options)
			}
			report, err := s.why(ctx, q)
			if err != nil {
				return err
			}
			printText := func() {
				printReport(s.stdout, report)
				suggestTrace(s.stdout, report, args[0], q)
				s.warn(report.Gaps)
			}
			if err := s.print(report, printText); err != nil {
				return err
			}
			return exitStatuses[report.Status]
		}),
	}
	cmd.Flags().StringVar(&from, "from", "", "Address of a client, to compare with sourceRanges, deniedSources and firewalls, or to observe with --trace")
	tracing.addTo(cmd.Flags())
	s.addOutputFlag(cmd)
	return cmd
}

func (s *session) why(ctx context.Context, q diagnose.Query) (diagnose.Report, error) {
	state, err := s.stateFor(ctx, q)
	if err != nil {
		return diagnose.Report{}, err
	}
	return diagnose.Run(ctx, s.client, state, q)
}

// stateFor reads the VirtualServers that a query can select. An address can be in any namespace.
func (s *session) stateFor(ctx context.Context, q diagnose.Query) (*cluster.State, error) {
	switch {
	case q.VirtualServer != "" || q.Service != "":
		return s.client.State(ctx, q.Namespace)
	case q.Target.VIP.IsValid():
		return s.client.State(ctx, "", s.namespace)
	default:
		return s.client.State(ctx, s.scope())
	}
}
