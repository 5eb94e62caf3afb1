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

const (
	// maxPositions limits the further positions that a line lists.
	maxPositions = 5
	// maxVariants limits the messages of one kind that Messages prints separately.
	maxVariants = 10
)

// Messages is AllMessages with one line for each kind of message that has more than maxVariants variants.
func (r Result) Messages() []string {
	type kind struct {
		severity         source.Severity
		format, accepted string
	}
	kindOf := func(d source.Diagnostic) kind { return kind{d.Severity, d.Kind, r.Report.AcceptedBy(d)} }
	all := r.distinctMessages()
	variants := map[kind]int{}
	for _, same := range all {
		variants[kindOf(same[0])]++
	}
	var lines []string
	printed := map[kind]bool{}
	for _, same := range all {
		switch k := kindOf(same[0]); {
		case variants[k] <= maxVariants:
			lines = append(lines, r.message(same))
		case !printed[k]:
			printed[k] = true
			lines = append(lines, fmt.Sprintf("%s (and %d similar messages, which --all-messages prints)", r.message(same), variants[k]-1))
		}
	}
	return lines
}

// AllMessages returns a line for each distinct diagnostic, with its first positions. Errors come last,
// where a terminal still shows them.
func (r Result) AllMessages() (lines []string) {
	for _, same := range r.distinctMessages() {
		lines = append(lines, r.message(same))
	}
	return lines
}

// distinctMessages groups the diagnostics that differ only in their positions.
func (r Result) distinctMessages() (groups [][]source.Diagnostic) {
	diagnostics := r.Report.Sorted()
	for _, severity := range []source.Severity{source.Note, source.Warning, source.Error} {
		indexes := map[string]int{}
		for _, d := range diagnostics {
			if d.Severity != severity {
				continue
			}
			if i, seen := indexes[d.Message]; seen {
				groups[i] = append(groups[i], d)
			} else {
				indexes[d.Message] = len(groups)
				groups = append(groups, []source.Diagnostic{d})
			}
		}
	}
	return groups
}

func (r Result) message(same []source.Diagnostic) string {
	line := same[0].String()
	if name := r.Report.AcceptedBy(same[0]); name != "" {
		line += "; to continue anyway, add --accept " + name
	}
	var others []string
	for _, d := range same[1:] {
		others = append(others, d.Pos.String())
	}
	if len(others) > 0 {
		line += " (also " + abbreviate.List(others, maxPositions) + ")"
	}
	return line
}
