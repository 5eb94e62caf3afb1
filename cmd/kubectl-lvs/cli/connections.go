package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/drain"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

type connectionsOptions struct {
	server, client string
	idle           time.Duration
	by             grouping
}

func (s *session) connectionsCommand() *cobra.Command {
	o := &connectionsOptions{}
	cmd := &cobra.Command{
		Use: "connections [ADDRESS[:PORT] | vs/NAME | svc/NAME]", Short: "List the connections of a port or a server, with their idle times",
		Long: `List the established connections and UDP flows of a port or a server, starting with the most
recently used. Directors know only the node of a routed pod, so --server pod/NAME then lists
the connections to all of the port's pods on that node.

The list has at most 1,000 rows. Directors read their tables for at most 8 seconds, and a warning
says if that was not enough. During a flood, use kubectl lvs top --by client.`,
		Example: "  kubectl lvs connections svc/web -n shop --by client\n  kubectl lvs connections --server 192.168.11.135 --idle 5m",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: s.complete(s.queries),
		RunE: s.connected(func(ctx context.Context, args []string) error { return s.listConnections(ctx, args, o) }),
	}
	cmd.Flags().StringVar(&o.server, "server", "", "List only the connections to this ADDRESS, pod/NAME or node/NAME")
	cmd.Flags().StringVar(&o.client, "client", "", "List only the connections from this address or CIDR")
	cmd.Flags().DurationVar(&o.idle, "idle", 0, "List only the connections that have been silent for this long")
	o.by.addFlag(cmd, "Count the connections of each client: client")
	s.addOutputFlag(cmd)
	s.addAllNamespacesFlag(cmd)
	return cmd
}

// query returns a query without selections.
func (o *connectionsOptions) query() (q telemetry.ConnectionQuery, err error) {
	q = telemetry.ConnectionQuery{MinIdleSeconds: int(math.Ceil(o.idle.Seconds())), ByClient: o.by != ""}
	if o.idle < 0 {
		return q, errors.New("--idle must not be negative")
	}
	if addr, err := netip.ParseAddr(o.client); err == nil {
		q.Client = netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen())
	} else if q.Client, err = netip.ParsePrefix(o.client); err != nil && o.client != "" {
		return q, fmt.Errorf("--client %.80q is not an IP address or a CIDR", o.client)
	}
	return q, nil
}

// scopeOf returns the ports and the server that the command selects. The server may be nil.
func (s *session) scopeOf(ctx context.Context, args []string, server string) (q diagnose.Query, subject *drain.Subject, err error) {
	if len(args) > 0 {
		q, err = diagnose.ParseQuery(args[0], s.namespace)
	} else if server == "" {
		err = errors.New("name ADDRESS[:PORT], vs/NAME or svc/NAME, or set --server")
	}
	if err != nil || server == "" {
		return q, nil, err
	}
	if subject, err = drain.ParseSubject(server, s.namespace, ""); err != nil {
		return q, nil, err
	}
	s.allNamespaces = s.allNamespaces || subject.Node != ""
	return q, subject, subject.Resolve(ctx, s.client)
}

func (s *session) listConnections(ctx context.Context, args []string, o *connectionsOptions) error {
	query, err := o.query()
	if err != nil {
		return err
	}
	q, subject, err := s.scopeOf(ctx, args, o.server)
	if err != nil {
		return err
	}
	state, err := s.selectedState(ctx, q)
	if err != nil {
		return err
	}
	view := s.overviewOf(ctx, state, nil)
	var gaps []string
	if query.Selections, gaps = selectionsOf(view, q, subject); len(query.Selections) == 0 {
		return errWithGaps("no port with IPVS connections matches; kubectl lvs status shows the ports and their servers", gaps)
	}
	list, responded := s.connections(ctx, state, view, query)
	if list.Gaps = cluster.MergeGaps(list.Gaps, gaps...); !responded {
		return errWithGaps("no director has listed its connections", list.Gaps)
	}
	return s.print(list, func() {
		if query.ByClient {
			printConnectionsByClient(s.stdout, &list)
		} else {
			printConnections(s.stdout, &list, telemetry.MaxConnections)
		}
		printLine(s.stderr, "Established: %d. Opening or closing: %d.", list.Total, list.Other)
		s.warn(list.Gaps)
	})
}

func selectionsOf(view *overview.Overview, q diagnose.Query, subject *drain.Subject) (selections []telemetry.Selection, gaps []string) {
	gaps = slices.Clone(view.Gaps)
	for i := range view.Ports {
		port := &view.Ports[i]
		selection := telemetry.Selection{VIP: port.VIP, Ports: narrowed(&port.Port, q)}
		if subject != nil {
			selection.Servers = subject.Selection(port).Servers
		}
		switch {
		case !q.Covers(&port.Port) || subject != nil && len(selection.Servers) == 0:
		case port.Proxied:
			gaps = append(gaps, "kube-proxy forwards "+port.Name()+", so the directors do not know its connections")
		default:
			selections = append(selections, selection)
		}
	}
	return selections, gaps
}

// connections asks the directors of the selected ports, and names the servers as the view does.
func (s *session) connections(
	ctx context.Context, state *cluster.State, view *overview.Overview, q telemetry.ConnectionQuery,
) (_ telemetry.Connections, responded bool) {
	vips := map[v1alpha1.IPAddress]bool{}
	for _, selection := range q.Selections {
		vips[v1alpha1.IPAddress(selection.VIP.String())] = true
	}
	selected := slices.DeleteFunc(slices.Clone(state.VirtualServers), func(vs v1alpha1.VirtualServer) bool {
		return !slices.ContainsFunc(vs.Spec.Addresses, func(a v1alpha1.IPAddress) bool { return vips[a] })
	})
	list, responded := s.client.Connections(ctx, state, state.Forwarders(selected...), q)
	for i := range list.Connections {
		nameServer(&list.Connections[i], view)
	}
	return list, responded
}

// nameServer leaves the pod unnamed if several are behind the connection's node.
func nameServer(c *telemetry.Connection, view *overview.Overview) {
	n := slices.IndexFunc(view.Ports, func(p overview.Port) bool { return diagnose.Query{Target: c.Target}.Covers(&p.Port) })
	if n < 0 {
		return
	}
	var pods []string
	for _, server := range view.Ports[n].Servers {
		if cmp.Or(server.Via, server.Address.Addr()) == c.Server {
			c.Node = cmp.Or(c.Node, server.Node)
			if server.Kind == telemetry.RealServer {
				pods = append(pods, server.Pod)
			}
		}
	}
	if len(pods) == 1 {
		c.Pod = pods[0]
	}
}

func printConnections(out io.Writer, list *telemetry.Connections, limit int) {
	shown := list.Connections[:min(len(list.Connections), limit)]
	if len(shown) == 0 {
		return
	}
	rows := [][]string{{"CLIENT", "ADDRESS", "SERVER", "POD", "NODE", "IDLE"}}
	for _, c := range shown {
		idle := time.Duration(c.IdleSeconds) * time.Second
		rows = append(rows, []string{c.Client.String(), c.String(), c.Server.String(), orDash(c.Pod), orDash(c.Node), idle.String()})
	}
	printTable(out, rows)
	if list.Total > len(shown) {
		printLine(out, "... and %d more", list.Total-len(shown))
	}
}

func printConnectionsByClient(out io.Writer, list *telemetry.Connections) {
	rows := [][]string{{"CLIENT", "CONNECTIONS"}}
	for _, client := range list.RankedClients() {
		rows = append(rows, []string{client.String(), fmt.Sprint(list.Clients[client])})
	}
	printTable(out, rows)
}
