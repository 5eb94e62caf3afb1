//go:build rig

package failover

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var docs = flag.String("docs", "", "absolute path of the Markdown `page` for the table")

// tableFile is in the guest.
const tableFile = "/run/rig/failover.md"

func TestMain(m *testing.M) { rigtest.Main(m, rigtest.Options{VirtualTime: true, After: publish}) }

// publish prints the table, and writes it into the page -docs if the benchmark has passed.
func publish(ctx context.Context, r *rig.Rig, passed bool) error {
	results, readErr := r.Output(ctx, "cat", tableFile)
	origin, err := harness.GuestOrigin(ctx, r, cmp.Or(flag.Lookup("product").Value.String(), "../.."))
	if err := errors.Join(readErr, err); err != nil {
		return err
	}
	sentence, _ := harness.Summarize(origin)
	text := fmt.Sprintf("%s Rounds: %d.\n\n%s\n", sentence, *rounds, strings.TrimSpace(results))
	fmt.Print(text)
	if *docs == "" || !passed {
		return nil
	}
	return harness.BenchmarkSection("failover", "bench-failover").Write(*docs, text)
}

// table has milliseconds for each event and system, in the order of their first use.
type table struct {
	rows, columns []string
	cells         map[[2]string][]int64
}

func (b *table) add(row, column string, failing time.Duration) {
	if b.cells == nil {
		b.cells = map[[2]string][]int64{}
	}
	b.rows, b.columns = harness.AppendNew(b.rows, row), harness.AppendNew(b.columns, column)
	cell := [2]string{row, column}
	b.cells[cell] = append(b.cells[cell], failing.Milliseconds())
}

func (b *table) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "| Failing, ms: median (range) | %s |\n|%s\n", strings.Join(b.columns, " | "), strings.Repeat("---|", 1+len(b.columns)))
	for _, row := range b.rows {
		cells := []string{row}
		for _, column := range b.columns {
			cells = append(cells, formatCell(b.cells[[2]string{row, column}]))
		}
		fmt.Fprintf(&text, "| %s |\n", strings.Join(cells, " | "))
	}
	return text.String()
}

func formatCell(values []int64) string {
	if len(values) == 0 {
		return "not measured"
	}
	low, high := slices.Min(values), slices.Max(values)
	if low == high {
		return fmt.Sprint(low)
	}
	return fmt.Sprintf("%d (%d to %d)", harness.Median(values), low, high)
}
