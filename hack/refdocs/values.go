package main

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"go.yaml.in/yaml/v3"
)

// The page lists the first two levels of values.yaml. Deeper levels are Kubernetes types, which have their own reference.
//
// Each value needs a comment, of which the page shows the first paragraph. That paragraph, or the one of the value's section,
// must give the effect on a running installation in a sentence that starts with "A change".
const (
	valuesFile   = "charts/lvs-operator/values.yaml"
	effectPrefix = "A change "
)

var (
	commentMark = regexp.MustCompile(`(?m)^# ?`)
	typeNames   = map[string]string{"!!str": "string", "!!int": "integer", "!!bool": "boolean", "!!seq": "list", "!!map": "map"}
)

func valuesPage(repository fs.FS, layout string) (string, error) {
	text, err := fs.ReadFile(repository, valuesFile)
	if err != nil {
		return "", err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return "", fmt.Errorf("parsing %s: %w", valuesFile, err)
	}
	var general, sections []string
	var problems []error
	describe := func(name, section string, key, value *yaml.Node) string {
		line, err := valueEntry(name, description(key), section, value)
		problems = append(problems, err)
		return line
	}
	for pair := range slices.Chunk(document.Content[0].Content, 2) {
		key, value := pair[0], pair[1]
		if value.Kind != yaml.MappingNode || len(value.Content) == 0 {
			general = append(general, describe(key.Value, "", key, value))
			continue
		}
		lines := []string{"## " + key.Value, "", description(key), ""}
		for field := range slices.Chunk(value.Content, 2) {
			lines = append(lines, describe(key.Value+"."+field[0].Value, description(key), field[0], field[1]))
		}
		sections = append(sections, strings.Join(lines, "\n"))
	}
	if err := errors.Join(problems...); err != nil {
		return "", err
	}
	return execute(layout, template.FuncMap{
		"general":  func() string { return strings.Join(general, "\n") },
		"sections": func() string { return strings.Join(sections, "\n\n") },
	})
}

func description(key *yaml.Node) string {
	return prose(commentMark.ReplaceAllString(key.HeadComment, ""))
}

func valueEntry(name, text, section string, value *yaml.Node) (string, error) {
	if text == "" {
		return "", fmt.Errorf("%s has no comment", name)
	}
	if !strings.Contains(text, effectPrefix) && !strings.Contains(section, effectPrefix) {
		return "", fmt.Errorf("neither %s nor its section has a sentence that starts with %q", name, effectPrefix)
	}
	if value.Tag == "!!null" {
		return entry(name, "unset", text), nil
	}
	oneLine(value)
	encoded, err := yaml.Marshal(value)
	return entry(name, fmt.Sprintf("%s, `%s`", typeNames[value.Tag], strings.TrimSpace(string(encoded))), text), err
}

// oneLine makes a node encode in flow style, without comments.
func oneLine(node *yaml.Node) {
	node.HeadComment, node.LineComment, node.FootComment = "", "", ""
	node.Style |= yaml.FlowStyle
	for _, child := range node.Content {
		oneLine(child)
	}
}
