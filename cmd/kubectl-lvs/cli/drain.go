package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/drain"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
)

type drainOptions struct {
	drained, wait, force bool
	virtualServer        string
	timeout, idle        time.Duration
}

func (s *session) drainCommand() *cobra.Command {
	o := &drainOptions{drained: true}
	cmd := s.stateCommand(o, &cobra.Command{
		Use: "drain (ADDRESS | pod/NAME | node/NAME)", Short: "Stop new connections to a real server, a pod, or a node and its pods",
		Long: `Stop new connections to a real server, to a pod, or to a node and its pods. Open connections
continue. The command sets an annotation, which kubectl lvs enable removes.

--wait cannot tell a vanished client from a quiet one, so it waits for both unless you set --idle.
Directors know only the node of a routed pod, so --idle then needs all connections to that node
and port to be silent.

Exit status: 0 success; 1 --wait timed out; 2 error.`,
		Example: "  kubectl lvs drain 192.168.11.135 --wait\n  kubectl lvs drain pod/web-0 -n shop\n  kubectl lvs drain node/worker-1",
	})
	cmd.Flags().BoolVar(&o.wait, "wait", false, "Show the established connections that are left, until there are none")
	cmd.Flags().DurationVar(&o.idle, "idle", 0, "With --wait: ignore the connections that have been silent for this long (default: ignore none)")
	cmd.Flags().BoolVar(&o.force, "force", false, "Drain even the last real server of a port")
	return cmd
}

func (s *session) enableCommand() *cobra.Command {
	o := &drainOptions{}
	cmd := s.stateCommand(o, &cobra.Command{
		Use: "enable (ADDRESS | pod/NAME | node/NAME)", Short: "Undo a drain",
		Long:    "Remove the annotation that kubectl lvs drain has set.\n\nExit status: 0 success; 1 --wait timed out; 2 error.",
		Example: "  kubectl lvs enable 192.168.11.135 --wait",
	})
	cmd.Flags().BoolVar(&o.wait, "wait", false, "Wait until the servers get new connections, or are spares")
	return cmd
}

func (s *session) stateCommand(o *drainOptions, cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = oneArgument, s.complete(s.drainSubjects)
	cmd.RunE = s.connected(func(ctx context.Context, args []string) error { return s.setState(ctx, args[0], o) })
	cmd.Flags().StringVar(&o.virtualServer, "virtualserver", "", "With ADDRESS: change only this VirtualServer")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 10*time.Minute, "Time limit for --wait")
	s.addAllNamespacesFlag(cmd)
	s.addOutputFlag(cmd)
	return cmd
}

func (s *session) setState(ctx context.Context, arg string, o *drainOptions) error {
	if o.idle < 0 || o.idle > 0 && !o.wait {
		return errors.New("--idle needs a positive duration, and --wait")
	}
	subject, err := drain.ParseSubject(arg, s.namespace, o.virtualServer)
	if err != nil {
		return err
	}
	s.allNamespaces = s.allNamespaces || subject.Node != ""
	if err := subject.Resolve(ctx, s.client); err != nil {
		return err
	}
	state, err := s.client.State(ctx, s.scope())
	if err != nil {
		return err
	}
	view := s.overviewOf(ctx, state, nil)
	if ports := subject.LastServerOf(view); o.drained && !o.force && len(ports) > 0 {
		return fmt.Errorf("draining %s would leave %s without a real server; use --force to drain it anyway", arg, strings.Join(ports, ", "))
	}
	changed, err := subject.Set(ctx, s.client, state.VirtualServers, view, o.drained)
	verb := map[bool]string{true: "drained", false: "enabled"}[o.drained]
	printErr := s.print(map[string][]string{verb: changed}, func() {
		for _, name := range changed {
			printLine(s.stdout, "%s %s", name, verb)
		}
	})
	if err != nil || printErr != nil || !o.wait {
		return errors.Join(err, printErr)
	}
	return s.awaitState(ctx, subject, o)
}

// overviewOf reads the directors, which know the state of every server. Agents add only the connections of their
// own pods, so it reads just those that count for a subject, which may be nil.
func (s *session) overviewOf(ctx context.Context, state *cluster.State, counted *drain.Subject) *overview.Overview {
	isAgent := func(r cluster.Reporter) bool { return r.Component == cluster.Agent }
	directors := slices.DeleteFunc(state.Reporters(state.VirtualServers...), isAgent)
	ports, gaps := s.client.Ports(ctx, state, directors, netip.Addr{})
	view := overview.Build(state, ports, gaps, time.Now())
	if counted == nil {
		return view
	}
	fromAgents, more := s.client.Ports(ctx, state, counted.Agents(view), netip.Addr{})
	maps.Copy(ports, fromAgents)
	return overview.Build(state, ports, append(gaps, more...), view.Time)
}
