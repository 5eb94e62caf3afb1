package balancing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

// MaxBytes limits the annotation, which the manager caches for each Service.
const MaxBytes = 8 << 10

// The fields of a VirtualServer's spec that a Service can declare.
const (
	fieldScheduler       = "scheduler"
	fieldSchedulerFlags  = "schedulerFlags"
	fieldHealthChecks    = "healthChecks"
	fieldDrain           = "drain"
	fieldSlowStart       = "slowStart"
	fieldConnectionLimit = "connectionLimit"
	fieldWhenAllFail     = "whenAllFail"
	fieldOnFailure       = "onFailure"
	fieldOnNodeFailure   = "onNodeFailure"
)

var allFields = []string{
	fieldScheduler, fieldSchedulerFlags, fieldHealthChecks, fieldDrain, fieldSlowStart, fieldConnectionLimit,
	fieldWhenAllFail, fieldOnFailure, fieldOnNodeFailure,
}

// settings maps fields to their JSON values. The values stay untyped until the API server has validated
// them, because the Go types would turn an invalid 0 or "" into the default.
type settings map[string]any

func (s settings) has(field string) bool { return s[field] != nil }

// fields returns the declared fields in the order of allFields.
func (s settings) fields() []string {
	return slices.DeleteFunc(slices.Clone(allFields), func(field string) bool { return !s.has(field) })
}

// parse reads YAML or JSON as kubectl does, and checks the top-level keys. A null value declares nothing.
func parse(text string) (settings, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("it is longer than %d bytes", MaxBytes)
	}
	if strings.TrimSpace(text) == "" {
		return settings{}, nil
	}
	data, err := toJSON(strings.TrimPrefix(text, "\ufeff"))
	if err != nil {
		return nil, err
	}
	var values map[string]any
	duplicates, err := strictjson.UnmarshalStrict(data, &values)
	if err != nil {
		return nil, errors.New(`it must be a YAML or JSON object, such as "scheduler: mh"`)
	}
	if len(duplicates) > 0 {
		return nil, duplicates[0]
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(allFields, key) {
			return nil, fmt.Errorf("a Service cannot declare the field %.64q, only %s", key, strings.Join(allFields, ", "))
		}
	}
	maps.DeleteFunc(values, func(_ string, value any) bool { return value == nil })
	s := settings(values)
	if _, isObject := s[fieldHealthChecks].(map[string]any); isObject { // The API server would report its keys as unknown.
		return nil, errors.New("healthChecks must be a list")
	}
	if s.has(fieldSchedulerFlags) && !s.has(fieldScheduler) {
		return nil, errors.New("schedulerFlags requires scheduler")
	}
	return s, nil
}

// toJSON converts YAML. It leaves JSON as it is, because the YAML parser rejects some of its escapes and tabs.
func toJSON(text string) ([]byte, error) {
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
// aliases, which would evade MaxBytes.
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
