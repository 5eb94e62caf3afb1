package cli

import (
	"context"
	"net/netip"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/preflight"
)

func (s *session) checkCommand() *cobra.Command {
	var texts []string
	var controlPlane netip.Addr
	cmd := &cobra.Command{
		Use: "check", Short: "Check a cluster before you install the operator",
		Long: `Check the Kubernetes version, the nodes, Pod Security, other load balancers, kube-proxy,
Cilium and the operator's ports. The command changes nothing, and cannot see
kernel modules or host firewalls; directors report those after the installation.

For a control plane VIP, the command also warns of a deadlock after a power failure, and
of names that the API server's certificate lacks. For running directors, it warns of an IPVS
hash table that is too small.

Exit status: 0 nothing prevents the installation; 1 something does; 2 unknown.`,
		Example: "  kubectl lvs check --range 192.168.11.240-192.168.11.250",
		Args:    cobra.NoArgs,
		RunE: s.connected(func(ctx context.Context, _ []string) error {
			ranges, err := preflight.ParseRanges(texts)
			if err != nil {
				return err
			}
			facts, err := preflight.Gather(ctx, s.client, controlPlane.Unmap().WithZone(""))
			if err != nil {
				return err
			}
			results := preflight.Evaluate(facts, ranges)
			var rows [][]string
			for _, r := range results {
				rows = append(rows, []string{string(r.Status), r.Name, r.Message})
			}
			has := func(status preflight.Status) bool {
				return slices.ContainsFunc(results, func(r preflight.Result) bool { return r.Status == status })
			}
			switch err := s.print(results, func() { printTable(s.stdout, rows) }); {
			case has(preflight.Failed):
				return exitNegative
			case has(preflight.Unknown):
				return exitUnknown
			default:
				return err
			}
		}),
	}
	cmd.Flags().StringSliceVar(&texts, "range", nil, "Addresses that you plan to use, as FIRST-LAST or a CIDR")
	cmd.Flags().TextVar(&controlPlane, "control-plane-address", netip.Addr{},
		"The `IP` that you plan to use as controlPlane.address; defaults to the installed one")
	s.addOutputFlag(cmd)
	return cmd
}
