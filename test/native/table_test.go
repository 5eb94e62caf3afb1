//go:build rig

package native

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// table is a Markdown table whose rows and columns appear in the order of their first use.
type table struct {
	corner        string
	rows, columns []string
	cells         map[[2]string]string
}

func newTable(corner string) *table { return &table{corner: corner, cells: map[[2]string]string{}} }

func (b *table) set(row, column, format string, args ...any) {
	b.rows = harness.AppendNew(b.rows, row)
	b.columns = harness.AppendNew(b.columns, column)
	b.cells[[2]string{row, column}] = fmt.Sprintf(format, args...)
}

func (b *table) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "| %s | %s |\n|%s\n", b.corner, strings.Join(b.columns, " | "), strings.Repeat("---|", 1+len(b.columns)))
	for _, row := range b.rows {
		text.WriteString("| " + row)
		for _, column := range b.columns {
			text.WriteString(" | " + b.cells[[2]string{row, column}])
		}
		text.WriteString(" |\n")
	}
	return text.String()
}

// publish prints the table. Unless the test has failed or compares versions, it also writes it into a section of the page -docs.
func (b *table) publish(t *testing.T, section, target string) {
	t.Helper()
	origin, err := harness.NativeOrigin(current.commit(t))
	rigtest.Must(t, err)
	sentence, _ := harness.Summarize(origin)
	text := sentence + "\n\n" + b.String()
	fmt.Print(text)
	publishable := *baseline == "" && !t.Failed()
	if *docs != "" && publishable {
		rigtest.Must(t, harness.BenchmarkSection(section, target).Write(*docs, text))
	}
}
