package keepalived

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const maxIterations = 65536

var (
	loopSyntax = regexp.MustCompile(`^~(SEQx?|LST)\s*\(\s*(\w+|\{[^}]*\})\s*,([^)]*)\)\s*(.*)$`)
	tuple      = regexp.MustCompile(`\{((?:\$\{\w+\}|[^{}])*)\}`)
)

// loop repeats the rest of a line that starts with ~SEQ or ~LST.
func (p *preprocessor) loop(at source.Pos, line string) error {
	m := loopSyntax.FindStringSubmatch(line)
	if m == nil {
		return fmt.Errorf("%s: expected ~SEQ(NAME, START, STEP, END) or ~LST(NAME, VALUE...)", at)
	}
	kind := m[1]
	names := commaSeparated(strings.Trim(m[2], "{}"))
	arguments := m[3]
	body := m[4]
	var rows []string
	switch {
	case kind != "LST":
		if lines := p.substitute(arguments); len(lines) == 1 {
			return p.expand(at, fmt.Sprintf("~%s(%s,%s) %s", kind, m[2], lines[0], body))
		}
		rows = sequence(kind, commaSeparated(arguments))
	case m[2][0] == '{':
		for _, row := range tuple.FindAllStringSubmatch(arguments, -1) {
			rows = append(rows, row[1])
		}
	default:
		rows = commaSeparated(arguments)
	}
	if len(rows) == 0 {
		return fmt.Errorf("%s: the loop is invalid, or exceeds the limit of %d iterations", at, maxIterations)
	}
	for _, row := range rows {
		for _, name := range names {
			var value string
			value, row, _ = strings.Cut(row, ",")
			p.variables[name] = []string{strings.TrimSpace(value)}
		}
		p.expanded += len(m[2])
		if err := p.expand(at, body); err != nil {
			return err
		}
	}
	return nil
}

func commaSeparated(text string) (fields []string) {
	for field := range strings.SplitSeq(text, ",") {
		fields = append(fields, strings.TrimSpace(field))
	}
	return fields
}

// sequence returns the numbers of [START, [STEP,]] END, or nil if the arguments are invalid.
func sequence(kind string, arguments []string) (values []string) {
	var numbers []int64
	for _, text := range arguments {
		n, err := strconv.ParseInt(text, 0, 32)
		if err != nil {
			return nil
		}
		numbers = append(numbers, n)
	}
	start := numbers[0]
	end := numbers[len(numbers)-1]
	base := 10
	if len(numbers) == 1 {
		start = direction(0, end)
	}
	step := direction(start, end)
	if len(numbers) == 3 {
		step = numbers[1]
	}
	if len(numbers) > 3 || step == 0 || (end-start)*step < 0 || (end-start)/step >= maxIterations {
		return nil
	}
	if kind == "SEQx" {
		base = 16
	}
	for i := range (end-start)/step + 1 {
		values = append(values, strconv.FormatInt(start+i*step, base))
	}
	return values
}

func direction(from, to int64) int64 { return int64(cmp.Or(cmp.Compare(to, from), 1)) }
