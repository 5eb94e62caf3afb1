// Package annotation parses the annotations of a Service that hold YAML or JSON, and limits how often the manager
// restores its own. Start with ToJSON.
package annotation

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// ToJSON converts YAML. It leaves JSON as it is, because the YAML parser rejects some of its escapes and tabs.
func ToJSON(text string) ([]byte, error) {
	text = strings.TrimPrefix(text, "\ufeff") // JSON from a file can start with a byte order mark.
	if json.Valid([]byte(text)) {
		return []byte(text), nil
	}
	if err := checkDocument(text); err != nil {
		return nil, err
	}
	data, err := yaml.YAMLToJSONStrict([]byte(text))
	if err != nil {
		return nil, syntaxError(err)
	}
	return data, nil
}

// checkDocument rejects text after the first document, which the conversion to JSON would ignore, and
// aliases, which would evade a limit on the size.
func checkDocument(text string) error {
	decoder := yamlv3.NewDecoder(strings.NewReader(text))
	for first := true; ; first = false {
		var document yamlv3.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return syntaxError(err)
		}
		if !first && slices.ContainsFunc(document.Content, func(node *yamlv3.Node) bool { return node.ShortTag() != "!!null" }) {
			return fmt.Errorf("line %d: it must be a single YAML document", document.Line)
		}
		if alias := firstAlias(&document); alias != nil {
			return fmt.Errorf("line %d: YAML aliases are not supported", alias.Line)
		}
	}
}

func firstAlias(node *yamlv3.Node) *yamlv3.Node {
	if node.Kind == yamlv3.AliasNode {
		return node
	}
	for _, child := range node.Content {
		if alias := firstAlias(child); alias != nil {
			return alias
		}
	}
	return nil
}

// syntaxError reduces an error of the YAML libraries to one line.
func syntaxError(err error) error {
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "yaml: "), "unmarshal errors:")
	text = strings.Join(strings.Fields(text), " ")
	if strings.Contains(text, "cannot start any token") {
		text += "; indent with spaces, and quote special characters"
	}
	return errors.New(text)
}
