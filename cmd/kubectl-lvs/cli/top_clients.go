package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// grouping is the value of --by: "client", or empty.
type grouping string

func (g *grouping) String() string { return string(*g) }
func (*grouping) Type() string     { return "string" }

func (g *grouping) Set(value string) error {
	if value != "client" {
		return errors.New("the only value is client")
	}
	*g = grouping(value)
	return nil
}

func (g *grouping) addFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().Var(g, "by", usage)
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions([]string{"client"}, cobra.ShellCompDirectiveNoFileComp))
}

func (s *session) topClients(ctx context.Context, args []string, watch bool) error {
	if len(args) == 0 {
		return errors.New("--by client needs an argument: ADDRESS[:PORT], vs/NAME or svc/NAME")
	}
	q, err := diagnose.ParseQuery(args[0], s.namespace)
	if err != nil {
		return err
	}
	for {
		clients, err := s.clients(ctx, q, func(p *telemetry.Port) []telemetry.PortRange { return narrowed(p, q) })
		if err != nil {
			return err
		}
		if err := s.print(clients, func() { s.redraw(watch); printClients(s.stdout, clients); s.warn(clients.Gaps) }); err != nil || !watch {
			return err
		}
		if err := sleep(ctx, refreshInterval); err != nil {
			return err
		}
	}
}

// narrowed returns the ranges of a port, or only the number that a query names.
func narrowed(p *telemetry.Port, q diagnose.Query) (ranges []telemetry.PortRange) {
	if q.Target.Port == 0 {
		return p.AllRanges()
	}
	for _, r := range p.AllRanges() {
		if r.Contains(cmp.Or(q.Target.Protocol, r.Protocol), q.Target.Port) {
			ranges = append(ranges, telemetry.PortRange{Protocol: r.Protocol, First: q.Target.Port, Last: q.Target.Port})
		}
	}
	return ranges
}

// selectedState returns a state that has only the VirtualServers of a query.
func (s *session) selectedState(ctx context.Context, q diagnose.Query) (*cluster.State, error) {
	state, err := s.stateFor(ctx, q)
	if err != nil {
		return nil, err
	}
	state.VirtualServers = slices.DeleteFunc(state.VirtualServers, func(vs v1alpha1.VirtualServer) bool { return !q.Selects(&vs) })
	return state, nil
}

// clients samples the ranges that rangesOf returns for each port of a query.
func (s *session) clients(ctx context.Context, q diagnose.Query, rangesOf func(*telemetry.Port) []telemetry.PortRange) (telemetry.Clients, error) {
	state, err := s.selectedState(ctx, q)
	if err != nil {
		return telemetry.Clients{}, err
	}
	var selections []telemetry.Selection
	for i := range state.VirtualServers {
		for _, port := range cluster.SpecPorts(&state.VirtualServers[i]) {
			if !q.Covers(&port) {
				continue
			}
			n := slices.IndexFunc(selections, func(s telemetry.Selection) bool { return s.VIP == port.VIP })
			if n < 0 {
				n, selections = len(selections), append(selections, telemetry.Selection{VIP: port.VIP})
			}
			selections[n].Ports = append(selections[n].Ports, rangesOf(&port)...)
		}
	}
	if len(selections) == 0 {
		return telemetry.Clients{}, fmt.Errorf("no VirtualServer matches %s; kubectl lvs why shows the reason", q)
	}
	clients, responded := s.client.Clients(ctx, state, state.Forwarders(state.VirtualServers...), selections)
	if !responded {
		return clients, errWithGaps("no director has sampled the clients", clients.Gaps)
	}
	return clients, nil
}

func errWithGaps(message string, gaps []string) error {
	return errors.New(strings.Join(append([]string{message}, gaps...), "\n"))
}

func printClients(out io.Writer, c telemetry.Clients) {
	row := func(name string, l telemetry.Load) []string {
		share := "-"
		if c.Total.Packets > 0 {
			share = fmt.Sprintf("%.0f%%", 100*l.Packets/c.Total.Packets)
		}
		return []string{name, share, scaled(l.Packets), scaled(l.Bytes), scaled(l.Attempts)}
	}
	rows := [][]string{{"CLIENT", "SHARE", "PACKETS/S", "BYTES/S", "ATTEMPTS/S"}}
	for _, client := range c.Clients {
		rows = append(rows, row(client.Address, client.Load))
	}
	printTable(out, append(rows, row("(all clients)", c.Total)))
}
