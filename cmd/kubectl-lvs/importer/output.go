package importer

import (
	"bytes"
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// YAML returns the objects as a manifest. It contains no file names or times, so that equivalent
// input gives identical output.
func (r Result) YAML() ([]byte, error) {
	if r.Pool == nil {
		return nil, nil
	}
	out, err := yaml.Marshal(r.Pool)
	for i := 0; err == nil && i < len(r.VirtualServers); i++ {
		var document []byte
		document, err = yaml.Marshal(&r.VirtualServers[i])
		// The Go type cannot omit the default of realServers[].port, which is a list key.
		out = append(append(out, "---\n"...), bytes.ReplaceAll(document, []byte("\n    port: 0\n"), []byte("\n"))...)
	}
	return out, err
}

// Messages returns a line for each distinct diagnostic, with its first positions. Errors come last,
// where a terminal still shows them.
func (r Result) Messages() (lines []string) {
	diagnostics := r.Report.Sorted()
	for _, severity := range []source.Severity{source.Note, source.Warning, source.Error} {
		var first []source.Diagnostic
		positions := map[string][]string{}
		for _, d := range diagnostics {
			if d.Severity != severity {
				continue
			}
			positions[d.Message] = append(positions[d.Message], d.Pos.String())
			if len(positions[d.Message]) == 1 {
				first = append(first, d)
			}
		}
		for _, d := range first {
			if others := positions[d.Message][1:]; len(others) > 0 {
				d.Message += " (also " + abbreviate(others) + ")"
			}
			lines = append(lines, d.String())
		}
	}
	return lines
}

func abbreviate(positions []string) string {
	const maxPositions = 5
	if len(positions) <= maxPositions {
		return strings.Join(positions, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(positions[:maxPositions], ", "), len(positions)-maxPositions)
}
