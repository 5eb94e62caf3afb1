package metallb

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const (
	// maxBytes is below the general limit, because a YAML tree is many times larger than its text.
	maxBytes   = 2 << 20
	maxObjects = 1000
)

// object is a Kubernetes object with the positions of its fields.
type object struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string
	Metadata   struct {
		Name   string
		Labels map[string]string
	}
	Spec  map[string]yaml.Node
	Items []yaml.Node
	Data  yaml.Node

	pos source.Pos
}

// decode returns the objects of a YAML or JSON file, including the items of lists.
func decode(file source.File) (objects []object, err error) {
	if len(file.Text) > maxBytes {
		return nil, fmt.Errorf("the manifest exceeds the limit of %d MiB", maxBytes>>20)
	}
	var text strings.Builder
	for _, line := range file.Lines() {
		if strings.HasPrefix(line, "```") { // A Markdown fence was copied with the manifest.
			line = "---"
		}
		// YAML forbids control characters even in comments, where legacy encodings produce them.
		text.WriteString(strings.Map(func(r rune) rune {
			if r != '\t' && unicode.IsControl(r) {
				return unicode.ReplacementChar
			}
			return r
		}, source.Plain(line)) + "\n")
	}
	var nodes []yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text.String())); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return flatten(file.Name, nodes)
		} else if err != nil {
			return nil, err
		}
		if document.Content[0].Tag != "!!null" {
			nodes = append(nodes, *document.Content[0])
		}
	}
}

func flatten(file string, nodes []yaml.Node) (objects []object, err error) {
	for i := 0; i < len(nodes); i++ {
		if len(nodes) > maxObjects {
			return nil, fmt.Errorf("the manifest exceeds the limit of %d objects", maxObjects)
		}
		o := object{pos: source.Pos{File: file, Line: nodes[i].Line}}
		if err := nodes[i].Decode(&o); err != nil {
			return nil, err
		}
		nodes = append(nodes, o.Items...)
		if !strings.HasSuffix(o.Kind, "List") {
			objects = append(objects, o)
		}
	}
	return objects, nil
}

// at returns the position of a field of the spec, or else of the object.
func (o object) at(field string) source.Pos {
	return source.Pos{File: o.pos.File, Line: cmp.Or(o.Spec[field].Line, o.pos.Line)}
}

// readSpec decodes the spec into the given fields, and reports all others. It returns false if a
// field is invalid, because ignoring a restriction would grant too much.
func (o object) readSpec(fields map[string]any, report source.Report) bool {
	valid := true
	for name, node := range o.Spec {
		if fields[name] == nil && isEmpty(&node) {
			continue
		}
		if fields[name] == nil {
			report.Errorf(o.at(name), "spec.%.40s is not imported: it has no equivalent", name)
		} else if err := decodeStrictly(&node, fields[name]); err != nil {
			report.Errorf(o.at(name), "%s %s is not imported: spec.%s: %v", o.Kind, o.Metadata.Name, name, err)
			valid = false
		}
	}
	return valid
}

func isEmpty(node *yaml.Node) bool {
	return node.Tag == "!!null" || node.Value == "" && len(node.Content) == 0
}

// unrendered explains a variable of Flux or envsubst, or a Helm template.
const unrendered = "it contains a variable; render the manifest first, or import the output of kubectl get"

func hasVariable(text string) bool {
	return strings.Contains(text, "$") || strings.Contains(text, "{{")
}

// decodeStrictly goes through JSON, for the field names of Kubernetes types.
func decodeStrictly(node *yaml.Node, into any) error {
	if flag, ok := into.(*bool); ok {
		return node.Decode(flag) // This also accepts yes and no, as kubectl does.
	}
	var value any
	if err := node.Decode(&value); err != nil {
		return err
	}
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(into)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s has the type %s instead of %s", cmp.Or(strings.ToLower(mismatch.Field), "the value"), mismatch.Value, mismatch.Type.Kind())
	}
	return err
}

// selectors is a list of valid label selectors, of which any may match.
type selectors []metav1.LabelSelector

func (s *selectors) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode((*[]metav1.LabelSelector)(s)); err != nil {
		return err
	}
	for i := range *s {
		if _, err := metav1.LabelSelectorAsSelector(&(*s)[i]); err != nil {
			return fmt.Errorf("selector %d has an invalid label or operator", i+1)
		}
	}
	return nil
}

func (s selectors) match(set labels.Set) bool {
	return slices.ContainsFunc(s, func(selector metav1.LabelSelector) bool {
		matcher, err := metav1.LabelSelectorAsSelector(&selector)
		return err == nil && matcher.Matches(set)
	})
}

// merged returns an equivalent list that is not empty. Selectors for values of one label become one.
func (s selectors) merged() selectors {
	if len(s) == 0 {
		return selectors{{}}
	}
	in := metav1.LabelSelectorRequirement{Operator: metav1.LabelSelectorOpIn}
	for in.Key = range s[0].MatchLabels {
		break
	}
	for _, selector := range s {
		value, found := selector.MatchLabels[in.Key]
		if len(s) == 1 || !found || len(selector.MatchLabels)+len(selector.MatchExpressions) > 1 {
			return s
		}
		in.Values = append(in.Values, value)
	}
	return selectors{{MatchExpressions: []metav1.LabelSelectorRequirement{in}}}
}
