package cli

import (
	"context"
	"net/netip"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/preflight"
)

var checkHelp = `Check the Kubernetes version, the nodes, Pod Security, other load balancers, kube-proxy,
Cilium, the operator's ports and the nodes' networks. The command changes nothing, and
cannot see kernel modules or host firewalls; directors report those after the installation.

After the installation, the command fails if a pod of the operator cannot get its image or
is in a crash loop, or if a component has had no ready pod for five minutes.

For a control plane VIP, the command also warns of a deadlock after a power failure, and
of names that the API server's certificate lacks. For running directors, it warns of a missing
standby, of a pod whose host port can take a VIP's port, and of an IPVS hash table that is
too small. It also names the Services whose address no range offers anymore, what Talos needs,
and the obstacles on OpenShift.

Lines with the status "advice" name the settings of the production
checklist that the cluster lacks. They do not affect the exit status. The checklist is
` + manual.Cite("docs/guides/production.md") + `.

Exit status: 0 no check failed; 1 the operator cannot be installed or does not run; 2 unknown.`

type checkOptions struct {
	ranges       []string
	controlPlane netip.Addr
	advice       bool
}

func (s *session) checkCommand() *cobra.Command {
	var o checkOptions
	cmd := &cobra.Command{
		Use: "check", Short: "Check a cluster before you install the operator, or its readiness for production",
		Long:    checkHelp,
		Example: "  kubectl lvs check --range 192.168.11.240-192.168.11.250",
		Args:    cobra.NoArgs,
	}
	cmd.RunE = s.connected(func(ctx context.Context, _ []string) error {
		// Scripts may require that every entry of the JSON is ok.
		if !cmd.Flags().Changed("advice") {
			o.advice = s.output == ""
		}
		return s.check(ctx, o)
	})
	cmd.Flags().StringSliceVar(&o.ranges, "range", nil, "Addresses that you plan to use, as FIRST-LAST or a CIDR")
	cmd.Flags().TextVar(&o.controlPlane, "control-plane-address", netip.Addr{},
		"The `IP` that you plan to use as controlPlane.address; defaults to the installed one")
	cmd.Flags().BoolVar(&o.advice, "advice", false, "Include the production checklist's advice; defaults to true, except with --output")
	s.addOutputFlag(cmd)
	return cmd
}

func (s *session) check(ctx context.Context, o checkOptions) error {
	ranges, err := preflight.ParseRanges(o.ranges)
	if err != nil {
		return err
	}
	facts, err := preflight.Gather(ctx, s.client, o.controlPlane.Unmap().WithZone(""))
	if err != nil {
		return err
	}
	results := preflight.Evaluate(facts, ranges)
	if o.advice {
		results = append(results, preflight.Advise(facts, preflight.GatherInstallation(ctx, s.client, facts))...)
	} else {
		results = slices.DeleteFunc(results, func(r preflight.Result) bool { return r.Status == preflight.Advice })
	}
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
}
