package manifest

import (
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const retype = "YAML does not read typographic quotes, dashes or spaces as syntax; retype them in ASCII"

// causes are the usual reasons for a syntax error, which the parser reports without a cause or without a line.
var causes = []struct {
	line    *regexp.Regexp
	message string
}{
	{regexp.MustCompile(`^[^#]*(\{\{|\{%|<%|%\{)`), Unrendered},
	{regexp.MustCompile("^```"), "this is a Markdown fence; remove it"},
	{regexp.MustCompile(`[^\P{Cc}\t]`), "YAML allows no control characters, even in a comment; remove them"},
	{regexp.MustCompile(`^[\w\s:-]*[^\P{Zs} ]|^\s*[–\x{fffd}]`), retype},
}

// explain replaces a syntax error with its likely cause, if there is one.
func explain(file source.File, err error) error {
	for _, cause := range causes {
		for at, line := range file.Lines() {
			if cause.line.MatchString(line) {
				return fmt.Errorf("line %d: %s", at.Line, cause.message)
			}
		}
	}
	return err
}

// These match unquoted text in which typographic or undecodable characters stand for YAML's syntax.
var (
	mistypedKey   = regexp.MustCompile(`^[\p{Cf}\p{Pi}„–−\x{fffd}]|[^\P{Zs} ]`)
	mistypedValue = regexp.MustCompile(`^[\p{Pi}„\x{fffd}]\S*[\p{Pi}\p{Pf}\x{fffd}]$`)
)

// checkSyntax rejects such text. It is valid YAML, so the import would ignore a field or misread its value.
// If hasFreeText is true, only the keys of the node are checked.
func checkSyntax(node *yaml.Node, hasFreeText bool) error {
	for i, child := range node.Content {
		mistyped, key := mistypedValue, ""
		switch isMapping := node.Kind == yaml.MappingNode; {
		case isMapping && i%2 == 0:
			mistyped = mistypedKey
		case hasFreeText:
			continue
		case isMapping:
			key = node.Content[i-1].Value
		}
		if child.Style == 0 && mistyped.MatchString(child.Value) {
			return fmt.Errorf("line %d: %s", child.Line, retype)
		}
		if err := checkSyntax(child, key == "annotations" || key == "data"); err != nil {
			return err
		}
	}
	return nil
}
