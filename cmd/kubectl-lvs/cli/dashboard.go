package cli

import (
	"context"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/dashboard"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func (s *session) dashboardCommand() *cobra.Command {
	var port uint16
	cmd := &cobra.Command{
		Use: "dashboard", Short: "Serve a read-only status page on localhost",
		Long: `Serve a read-only page with directors, VIPs, real servers, traffic, clients and recent
takeovers, until interrupted. It covers all namespaces, unless you set --namespace.

The page is available only on 127.0.0.1, under a random path, and loads nothing from the network.`,
		Args: cobra.NoArgs,
		RunE: s.connected(func(ctx context.Context, _ []string) error {
			s.allNamespaces = *s.config.Namespace == ""
			_, err := s.client.State(ctx, s.scope())
			if apierrors.IsForbidden(err) {
				s.allNamespaces = false
				_, err = s.client.State(ctx, s.scope())
			}
			if err != nil {
				return err
			}
			source := dashboard.Source{
				Overview: func(ctx context.Context) (*overview.Overview, error) { return s.overview(ctx) }, Why: s.why, Objects: s.client,
				Clients: func(ctx context.Context, q diagnose.Query) (telemetry.Clients, error) {
					return s.clients(ctx, q, (*telemetry.Port).AllRanges)
				},
			}
			return dashboard.Serve(ctx, port, source, func(url string) { printLine(s.stdout, "Open %s and press Ctrl-C to stop.", url) })
		}),
	}
	cmd.Flags().Uint16VarP(&port, "port", "p", 0, "Port on 127.0.0.1 (default: any free port)")
	return cmd
}
