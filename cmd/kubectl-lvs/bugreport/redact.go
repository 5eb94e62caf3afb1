package bugreport

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	redacted = "REDACTED"
	// minSecretLength keeps short values, such as the path /healthz, from being replaced everywhere.
	minSecretLength = 12
)

// secretFields can hold a credential. Each is a field name with that of its parent.
var secretFields = []string{
	"notify.url", "headers.value", "http.path", "udp.payload", "holders.share", "annotations." + v1alpha1.AnnotationShare,
}

// redactor removes credentials from objects, and remembers them because messages may quote them.
type redactor struct{ secrets []string }

// longLists are the fields that grow with the cluster. None of them is redacted as a whole.
var longLists = []string{"items", "directors", "ports"}

// marshal returns a value as YAML without credentials.
func (r *redactor) marshal(value any) (string, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	return r.toYAML("", data)
}

// toYAML converts long lists one item at a time, because the YAML library needs about a hundred times the size of its input.
func (r *redactor) toYAML(parent string, data json.RawMessage) (string, error) {
	var items []json.RawMessage
	if data[0] == '[' && json.Unmarshal(data, &items) == nil && len(items) > 0 {
		return r.listToYAML(parent, items)
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(data, &fields) != nil {
		return r.convert(parent, data)
	}
	var lists strings.Builder
	for _, name := range longLists {
		if list := fields[name]; bytes.HasPrefix(list, []byte("[{")) && len(fields) > 1 {
			text, err := r.toYAML(name, list)
			if err != nil {
				return "", err
			}
			lists.WriteString(name + ":\n")
			lists.WriteString(text)
			delete(fields, name)
		}
	}
	rest, err := r.convert(parent, fields)
	return rest + lists.String(), err
}

func (r *redactor) listToYAML(parent string, items []json.RawMessage) (string, error) {
	var list strings.Builder
	for _, item := range items {
		text, err := r.toYAML(parent, item)
		if err != nil {
			return "", err
		}
		indent := "- "
		for line := range strings.Lines(text) {
			list.WriteString(indent + line)
			indent = "  "
		}
	}
	return list.String(), nil
}

// convert returns a small value as YAML without credentials.
func (r *redactor) convert(parent string, value any) (string, error) {
	var tree any
	data, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(data, &tree)
	}
	if err != nil {
		return "", err
	}
	r.walk(parent, tree)
	data, err = yaml.Marshal(tree)
	return string(data), err
}

func (r *redactor) walk(parent string, node any) {
	items, _ := node.([]any)
	for _, item := range items {
		r.walk(parent, item)
	}
	fields, _ := node.(map[string]any)
	for name, value := range fields {
		switch text, _ := value.(string); {
		case name == "managedFields", parent == "status" && name == "images":
			delete(fields, name)
		case slices.Contains(secretFields, parent+"."+name):
			fields[name] = redacted
			if len(text) >= minSecretLength {
				r.secrets = append(r.secrets, text)
			}
		// Annotations include kubectl's copy of the whole object.
		case parent == "annotations" && !strings.HasPrefix(name, v1alpha1.GroupVersion.Group+"/"), parent == "env" && name == "value":
			fields[name] = redacted
		default:
			r.walk(name, value)
		}
	}
}

// replacer removes the remembered credentials from any text, also where a log in either format has escaped them.
func (r *redactor) replacer() *strings.Replacer {
	var pairs, forms []string
	for _, secret := range r.secrets {
		forms = append(forms, secret, unquoted(strconv.Quote(secret)), unquoted(quoteJSON(secret)))
	}
	// The first match wins, and one value can be the beginning of another.
	slices.SortFunc(forms, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, secret := range forms {
		pairs = append(pairs, secret, redacted)
	}
	return strings.NewReplacer(pairs...)
}

// quoteJSON quotes a text as log/slog does, which leaves the characters of HTML as they are.
func quoteJSON(text string) string {
	var quoted strings.Builder
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // Every string can be encoded.
	return strings.TrimSpace(quoted.String())
}

func unquoted(quoted string) string { return quoted[1 : len(quoted)-1] }
