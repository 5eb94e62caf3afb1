package cli

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

func (s *session) whyCommand() *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use: "why (ADDRESS[:PORT] | vs/NAME | svc/NAME)", Short: "Find out why a VIP does not answer",
		Long: `Follow a packet from the client to the real servers and back, and stop at the first fault.

Directors and agents open a few TCP connections to the real servers, without sending data.
Unless you name a port, agents also test the way back for connections from the VIP (egress).

Exit status: 0 the VIP answers; 1 some or all connections fail; 2 unknown.`,
		Example: "  kubectl lvs why 192.168.11.200:80\n  kubectl lvs why svc/web -n shop --from 203.0.113.7",
		Args:    oneArgument, ValidArgsFunction: s.complete(s.queries),
		RunE: s.connected(func(ctx context.Context, args []string) error {
			q, err := diagnose.ParseQuery(args[0], s.namespace)
			if err != nil {
				return err
			}
			if q.Client, err = netip.ParseAddr(from); from != "" && err != nil {
				return fmt.Errorf("--from %q is not an IP address", from)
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
			return map[diagnose.Status]error{diagnose.Failed: exitNegative, diagnose.Unknown: exitUnknown}[report.Status]
		}),
	}
	cmd.Flags().StringVar(&from, "from", "", "Address of a client, to compare with sourceRanges and reverse path filters")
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
