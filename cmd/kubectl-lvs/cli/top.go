package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// refreshInterval is how often IPVS updates its counters.
	refreshInterval = 2 * time.Second
	clearScreen     = "\x1b[H\x1b[2J"
)

func (s *session) topCommand() *cobra.Command {
	var watch, all bool
	var by grouping
	cmd := &cobra.Command{
		Use: "top [ADDRESS[:PORT] | vs/NAME | svc/NAME]", Short: "Show current traffic rates",
		Long: `Show the traffic from clients for each port and real server, busiest first. Without
an argument, the table omits the servers that are up.

Directors average their rates over about 8 seconds. Replies bypass them and are not included.
With the flow cache, the column CACHED has its share of the packets.

--by client estimates the 20 busiest clients from a 2-second sample of the packets that reach
the directors, including those that are denied or over a limit. ATTEMPTS/S counts TCP SYNs.`,
		Example: "  kubectl lvs top -A --watch\n  kubectl lvs top --by client svc/web -n shop",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: s.complete(s.queries),
		RunE: s.connected(func(ctx context.Context, args []string) error {
			var err error
			if by != "" {
				err = s.topClients(ctx, args, watch)
			} else {
				err = s.top(ctx, args, watch, all || len(args) > 0)
			}
			if watch && ctx.Err() != nil {
				return nil
			}
			return err
		}),
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "Refresh every 2 seconds, or less often in a large cluster, until interrupted")
	cmd.Flags().BoolVar(&all, "all", false, "Also show the servers that are up")
	by.addFlag(cmd, "Show the busiest clients of the argument: client")
	s.addOutputFlag(cmd)
	s.addAllNamespacesFlag(cmd)
	return cmd
}

func (s *session) top(ctx context.Context, args []string, watch, all bool) error {
	for earlier := (*overview.Overview)(nil); ; {
		// A single table needs two readings, but waits for an unresponsive reporter only once.
		isLast := earlier != nil && !watch
		o, err := s.overviewWithout(ctx, func(r cluster.Reporter) bool { return isLast && earlier.Responses[r].IsZero() }, args)
		if err != nil {
			return err
		}
		if isLast {
			o.Gaps = cluster.MergeGaps(o.Gaps, earlier.Gaps...)
		}
		if earlier == nil && len(o.Gaps) > 0 && !slices.ContainsFunc(o.Ports, func(p overview.Port) bool { return p.Live }) {
			s.warn(o.Gaps)
			return errors.New("no active director provides traffic figures; if the directors are slow, raise --request-timeout")
		}
		o.AddRates(earlier)
		nextIsSlow := watch && len(o.Gaps) > 0
		pause := refreshInterval
		if earlier != nil || !o.NeedsEarlier() || nextIsSlow {
			if err := s.print(o, func() { s.redraw(watch); printTop(s.stdout, o, all); s.warnAbout(o) }); err != nil || !watch {
				return err
			}
			pause += cluster.ExtraPause(len(o.Responses))
		}
		earlier = o
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
}

func (s *session) redraw(watch bool) {
	if watch && printers.IsTerminal(s.stdout) {
		fmt.Fprint(s.stdout, clearScreen)
	}
}

// printTop omits the servers that are up, unless all is true.
func printTop(out io.Writer, o *overview.Overview, all bool) {
	packets := func(t *telemetry.Traffic) float64 {
		if t == nil || t.Rate == nil {
			return -1
		}
		return t.Rate.Packets
	}
	rows := [][]string{{"ADDRESS", "NAME", "NODE", "ACTIVE", "CONN/S", "PACKETS/S", "BYTES/S", "CACHED"}}
	slices.SortStableFunc(o.Ports, func(a, b overview.Port) int { return cmp.Compare(packets(b.Traffic), packets(a.Traffic)) })
	for _, port := range o.Ports {
		rows = append(rows, append([]string{port.Name(), port.Namespace + "/" + port.VirtualServer, orDash(port.Director)}, rateCells(port.Traffic)...))
		for _, server := range port.Servers {
			isUp := server.State == string(v1alpha1.ObservedUp)
			if server.Kind == telemetry.Node || isUp && !all {
				continue
			}
			cells := serverCells(&server)
			if !isUp && server.State != "" {
				cells[0] += " (" + server.State + ")"
			}
			rows = append(rows, append(cells, rateCells(server.Traffic)...))
		}
	}
	// The last column appears only with the flow cache.
	last := len(rows[0]) - 1
	if !slices.ContainsFunc(rows[1:], func(row []string) bool { return row[last] != "-" }) {
		for i := range rows {
			rows[i] = rows[i][:last]
		}
	}
	printTable(out, rows)
}

func hitRate(t *telemetry.Traffic) string {
	if t.Cached == nil && t.Rate.CachedPackets == 0 || t.Rate.Packets == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100*t.Rate.CachedPackets/t.Rate.Packets)
}

func rateCells(t *telemetry.Traffic) []string {
	switch {
	case t == nil:
		return []string{"-", "-", "-", "-", "-"}
	case t.Rate == nil:
		return []string{fmt.Sprint(t.Active), "-", "-", "-", "-"}
	default:
		return []string{fmt.Sprint(t.Active), scaled(t.Rate.Connections), scaled(t.Rate.Packets), scaled(t.Rate.Bytes), hitRate(t)}
	}
}

// scaled formats a number with a decimal prefix, such as 1.5k.
func scaled(value float64) string {
	text := fmt.Sprintf("%.0f", value)
	for _, prefix := range "kMGT" {
		value /= 1000
		if value >= 1 {
			text = fmt.Sprintf("%.1f%c", value, prefix)
		}
	}
	return text
}
