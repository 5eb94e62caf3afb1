package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode"
)

// printable replaces the characters by which a tenant or a server could control the terminal or
// forge a line of output.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}

func printLine(out io.Writer, format string, args ...any) {
	fmt.Fprintln(out, printable(fmt.Sprintf(format, args...)))
}

// printTable aligns rows as kubectl get does.
func printTable(out io.Writer, rows [][]string) {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = printable(cell)
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // Like printLine, it ignores a closed output.
}

func orDash(text string) string { return cmp.Or(text, "-") }

// print writes a result as JSON if --output requests it, and otherwise calls asText.
func (s *session) print(result any, asText func()) error {
	if s.output == "" {
		asText()
		return nil
	}
	encoder := json.NewEncoder(s.stdout)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(result)
}

func (s *session) warn(gaps []string) {
	for _, gap := range gaps {
		printLine(s.stderr, "Warning: %s", gap)
	}
}
