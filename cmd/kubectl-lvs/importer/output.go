package importer

import (
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// Format selects the part of a Result to print.
type Format string

const (
	// FormatManifest is the DirectorPool and the VirtualServers.
	FormatManifest Format = "manifest"
	// FormatValues is the chart values, which replace the DirectorPool.
	FormatValues Format = "values"
	// FormatVirtualServers complements FormatValues.
	FormatVirtualServers Format = "virtualservers"
)

// Output returns the result in its format. It is empty if the result has nothing of that format.
func (r Result) Output() ([]byte, error) {
	switch r.Format {
	case FormatValues:
		return r.Values()
	case FormatVirtualServers:
		return r.appendVirtualServers(nil)
	default:
		return r.YAML()
	}
}

// YAML returns the objects as a manifest. It contains no file names or times, so that equivalent
// input gives identical output.
func (r Result) YAML() ([]byte, error) {
	if r.Pool == nil || len(r.Pool.Spec.Allow) == 0 {
		return nil, nil
	}
	out, err := yaml.Marshal(r.Pool)
	if err != nil {
		return nil, err
	}
	return r.appendVirtualServers(out)
}

func (r Result) appendVirtualServers(out []byte) ([]byte, error) {
	for i, vs := range slices.Concat(r.VirtualServers, r.Drafts) {
		data, err := yaml.Marshal(&vs)
		if err != nil {
			return nil, err
		}
		// Defaults of list keys stay, such as realServers[].port: Argo CD needs them for server-side apply.
		document := "---\n" + string(data)
		if i >= len(r.VirtualServers) {
			document = commentOut(document)
		}
		out = append(out, document...)
	}
	return out, nil
}

var placeholders = strings.NewReplacer(
	fmt.Sprintf(" port: %d\n", model.Unknown), " port: PORT\n",
	fmt.Sprintf(" weight: %d\n", model.Unknown), " weight: PRIORITY\n",
)

// commentOut turns a draft into a comment. Its heading remains a comment when the user uncomments all lines.
func commentOut(document string) string {
	var out strings.Builder
	out.WriteString("# # Incomplete: import again with the flags that the errors name, or complete and uncomment this VirtualServer.\n")
	for line := range strings.Lines(placeholders.Replace(document)) {
		out.WriteString("# " + line)
	}
	return out.String()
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
			lines = append(lines, r.message(d, positions[d.Message][1:]))
		}
	}
	return lines
}

func (r Result) message(d source.Diagnostic, otherPositions []string) string {
	line := d.String()
	if name := r.Report.AcceptedBy(d); name != "" {
		line += "; to continue anyway, add --accept " + name
	}
	if len(otherPositions) > 0 {
		const maxPositions = 5
		line += " (also " + abbreviate.List(otherPositions, maxPositions) + ")"
	}
	return line
}
