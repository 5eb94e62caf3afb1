package cli

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func (s *session) statusCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "status [ADDRESS[:PORT] | vs/NAME | svc/NAME]", Short: "Show the directors, and the health of each port",
		Long: `Show the directors, each port with its health, and the real servers that are not up. With an argument, show all
real servers of those ports.

--all shows what ipvsadm -Ln shows on each director, with the names of pods and nodes. A row "(node)" there is the IPVS
destination for all pods of that node. A standby also counts the connections that it has received by connection sync.`,
		Example: "  kubectl lvs status -A\n  kubectl lvs status svc/web -n shop",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: s.complete(s.queries),
		RunE: s.connected(func(ctx context.Context, args []string) error {
			o, err := s.overview(ctx, args...)
			if err != nil {
				return err
			}
			return s.print(o, func() { printStatus(s.stdout, o, all, len(args) > 0); s.warnAbout(o) })
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "Show the complete table of each director.")
	s.addOutputFlag(cmd)
	s.addAllNamespacesFlag(cmd)
	return cmd
}

// overview reads the ports in the scope, or those that the optional argument selects.
func (s *session) overview(ctx context.Context, args ...string) (*overview.Overview, error) {
	return s.overviewWithout(ctx, func(cluster.Reporter) bool { return false }, args)
}

// overviewWithout is like overview, but sends no request to the reporters to skip.
func (s *session) overviewWithout(ctx context.Context, skip func(cluster.Reporter) bool, args []string) (_ *overview.Overview, err error) {
	var q diagnose.Query
	if len(args) > 0 {
		if q, err = diagnose.ParseQuery(args[0], s.namespace); err != nil {
			return nil, err
		}
	}
	state, err := s.stateFor(ctx, q)
	if err != nil {
		return nil, err
	}
	state.VirtualServers = slices.DeleteFunc(state.VirtualServers, func(vs v1alpha1.VirtualServer) bool { return !q.Selects(&vs) })
	now := time.Now()
	ports, times, gaps := s.client.TimedPorts(ctx, state, slices.DeleteFunc(state.Reporters(state.VirtualServers...), skip), q.Target.VIP)
	o := overview.Build(state, ports, gaps, now)
	o.Responses = times
	other := func(p overview.Port) bool { return !q.Covers(&p.Port) }
	for i := range o.Directors {
		o.Directors[i].Ports = slices.DeleteFunc(o.Directors[i].Ports, other)
	}
	o.Ports = slices.DeleteFunc(o.Ports, other)
	if len(args) > 0 && len(o.Ports) == 0 {
		return nil, fmt.Errorf("no VirtualServer matches %s; kubectl lvs why shows the reason", q)
	}
	return o, nil
}

func (s *session) warnAbout(o *overview.Overview) {
	if o.NoDirectors {
		printLine(s.stderr, "No director exists, so no VIP is announced. See %s#no-director-is-running", diagnose.Troubleshooting)
	}
	s.warn(o.Gaps)
	if len(o.Ports) == 0 && !s.allNamespaces {
		printLine(s.stderr, "No VirtualServers in namespace %s. -A shows all namespaces.", s.namespace)
	}
}

func printStatus(out io.Writer, o *overview.Overview, allTables, allServers bool) {
	rows := [][]string{{"DIRECTOR", "POOL", "ROLE", "ADDRESS", "VERSION", "RACK", "PROBLEM"}}
	for _, d := range o.Directors {
		if d.Held {
			d.Role += ",Held"
		}
		rows = append(rows, []string{d.Name, d.Pool, d.Role, orDash(d.Address), orDash(d.Version), orDash(d.Rack), d.Problem})
	}
	if !slices.ContainsFunc(o.Directors, func(d overview.Director) bool { return d.Rack != "" }) {
		column := slices.Index(rows[0], "RACK")
		for i := range rows {
			rows[i] = slices.Delete(rows[i], column, column+1)
		}
	}
	if len(o.Directors) > 0 {
		printTable(out, rows)
	}
	printPeers(out, o.Directors)
	printRanges(out, o.Ranges)
	var live, fromStatus []overview.Port
	for _, port := range o.Ports {
		if !allTables {
			port.Servers = shownServers(port.Servers, allServers)
		}
		if port.Live {
			live = append(live, port)
		} else {
			fromStatus = append(fromStatus, port)
		}
	}
	if allTables {
		for _, d := range o.Directors {
			printPorts(out, fmt.Sprintf("%s (%s)", d.Name, d.Role), d.Ports)
		}
	} else {
		printPorts(out, "From the active directors", live)
	}
	printPorts(out, "From the VirtualServers' status", fromStatus)
}

// shownServers omits the nodes whose pods are listed, and unless all is set, the real servers that are up.
func shownServers(servers []overview.Server, all bool) []overview.Server {
	hasPods := map[netip.Addr]bool{}
	for i := range servers {
		hasPods[servers[i].Via] = true
	}
	return slices.DeleteFunc(slices.Clone(servers), func(s overview.Server) bool {
		if s.Kind == telemetry.Node {
			return hasPods[s.Address.Addr()]
		}
		return !all && s.Kind == telemetry.RealServer && s.State == string(v1alpha1.ObservedUp)
	})
}

func printPorts(out io.Writer, title string, ports []overview.Port) {
	if len(ports) == 0 {
		return
	}
	connections := func(t *telemetry.Traffic) (active, inactive string) {
		if t == nil {
			return "-", "-"
		}
		return fmt.Sprint(t.Active), fmt.Sprint(t.Inactive)
	}
	rows := [][]string{{"ADDRESS", "NAME", "NODE", "FORWARD", "WEIGHT", "ACTIVE", "INACTIVE", "STATE"}}
	for _, port := range ports {
		state, scheduler := port.Health.String(), port.Scheduler
		if port.Withdrawn {
			state += " (route withdrawn)"
		}
		if port.Proxied {
			scheduler = string(v1alpha1.ForwardingMethodClusterProxy)
		}
		active, inactive := connections(port.Traffic)
		rows = append(rows, []string{port.Name(), port.Namespace + "/" + port.VirtualServer, orDash(port.Director), scheduler, "", active, inactive, state})
		for _, server := range port.Servers {
			active, inactive := connections(server.Traffic)
			rows = append(rows, append(serverCells(&server),
				orDash(server.Method), fmt.Sprint(server.Weight), active, inactive, strings.TrimSuffix(server.State+": "+server.Reason, ": ")))
		}
	}
	fmt.Fprintln(out)
	printLine(out, "%s:", title)
	printTable(out, rows)
}

// serverCells returns the columns ADDRESS, NAME and NODE.
func serverCells(server *overview.Server) []string {
	address := server.Address.String()
	if server.Address.Port() == 0 {
		address = server.Address.Addr().String()
	}
	name := map[telemetry.Kind]string{
		telemetry.RealServer: server.Pod, telemetry.SorryServer: "(sorry server)", telemetry.Node: "(node)",
	}[server.Kind]
	if server.Spare {
		name = strings.TrimSpace(name + " (spare)")
	}
	return []string{"  -> " + address, orDash(name), orDash(server.Node)}
}
