package kubevip

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// settings are a container's flags and environment, by the names of the variables. The accessors report
// invalid values, and mark a setting as read.
type settings struct {
	source.Report
	pos     source.Pos
	command string
	// restricted means that the container runs only on some nodes.
	restricted bool
	values     map[string]*value
}

type value struct {
	pos  source.Pos
	text string
	// from is the kind of reference, such as secretKeyRef, if the input lacks the text.
	from string
	read bool
}

func (r *reader) settingsOf(o manifest.Object, c manifest.Container) *settings {
	s := &settings{Report: r.Report, pos: o.Pos, values: map[string]*value{}}
	s.addArguments(slices.Concat(c.Command, c.Args))
	for _, from := range c.EnvFrom {
		data := r.dataOf(from.ConfigMap.Name)
		if data == nil {
			r.Errorf(o.Pos, "envFrom is not imported: it names a Secret, or a ConfigMap that the input lacks")
		}
		for name, v := range data {
			s.set(from.Prefix+name, v)
		}
	}
	for _, env := range c.Env {
		v := value{pos: source.Pos{File: o.Pos.File, Line: cmp.Or(env.Name.Line, o.Pos.Line)}, text: textOf(&env.Value)}
		for kind := range env.ValueFrom {
			v.from = max(v.from, kind)
		}
		if ref, found := env.ValueFrom["configMapKeyRef"]; found {
			v = cmp.Or(r.dataOf(ref.Name)[ref.Key], v)
		}
		s.set(env.Name.Value, v)
	}
	return s
}

// set overrides a flag as kube-vip does. An empty variable counts as unset, except for the class.
func (s *settings) set(name string, v value) {
	if v.text != "" || v.from != "" || name == "lb_class_name" {
		s.values[name] = &v
	}
}

// textOf returns a scalar. YAML reads an unquoted {{ variable }} as a map.
func textOf(node *yaml.Node) string {
	switch {
	case node.Alias != nil:
		return textOf(node.Alias)
	case len(node.Content) > 0:
		return "{{"
	case node.Tag == "!!null":
		return ""
	}
	return strings.TrimSpace(node.Value)
}

func (s *settings) addArguments(args []yaml.Node) {
	for i := 0; i < len(args); i++ {
		at := source.Pos{File: s.pos.File, Line: args[i].Line}
		word, text, hasText := strings.Cut(textOf(&args[i]), "=")
		if !strings.HasPrefix(word, "-") {
			if slices.Contains([]string{"manager", "start", "service"}, word) {
				s.command = cmp.Or(s.command, word)
			}
			continue
		}
		if word == "-c" && s.command == "" {
			s.Errorf(at, "the options in a shell command are not imported; set them as environment variables, and import again")
			return
		}
		switch {
		case hasText:
		case switches[word] != "":
			text = "true"
		case i+1 < len(args) && !strings.HasPrefix(args[i+1].Value, "-") && args[i+1].Value != "manager":
			i++
			text = textOf(&args[i])
		default:
			text = "true"
		}
		name := cmp.Or(switches[word], options[word], word)
		if earlier := s.values[name]; earlier != nil && name == "bgp_peers" {
			text = earlier.text + "," + text
		}
		s.set(name, value{pos: at, text: text})
	}
}

// at returns the position of a setting, or else of the workload.
func (s *settings) at(name string) source.Pos {
	if v := s.values[name]; v != nil {
		return v.pos
	}
	return s.pos
}

// has reports whether a setting exists, without looking at its value.
func (s *settings) has(name string) bool {
	if v := s.values[name]; v != nil {
		v.read = true
	}
	return s.values[name] != nil
}

// text returns a setting, or "" if it is unset or unknown.
func (s *settings) text(name string) string {
	switch v := s.values[name]; {
	case !s.has(name):
	case v.from != "":
		s.Errorf(v.pos, "%s is not imported: its value comes from a %.40s that the input does not resolve", name, v.from)
	case manifest.HasVariable(v.text) && name != "bgp_peers": // A password may contain a dollar sign.
		s.Errorf(v.pos, "%s is not imported: %s", name, manifest.Unrendered)
	default:
		return v.text
	}
	return ""
}

func (s *settings) enabled(name string) bool {
	text := s.text(name)
	on, err := strconv.ParseBool(text)
	if text != "" && err != nil {
		s.Errorf(s.at(name), "%s is not imported: %.40q is neither true nor false", name, text)
	}
	return on
}

// number returns a setting, or fallback if there is no valid one.
func (s *settings) number(name string, fallback, low, high int64) int64 {
	text := s.text(name)
	n, err := strconv.ParseInt(text, 10, 64)
	if err == nil && n >= low && n <= high {
		return n
	}
	if text != "" {
		s.Errorf(s.at(name), "%s is not imported: %.40q is not a number from %d to %d", name, text, low, high)
	}
	return fallback
}

// reportUnread reports the remaining settings without their values, which can be passwords.
func (s *settings) reportUnread() {
	for name, v := range s.values {
		if v.read {
			continue
		}
		on, err := strconv.ParseBool(v.text)
		severity, reason := unread.Explain(name, err == nil && !on)
		s.Omitf(v.pos, severity, strings.TrimLeft(name, "-"), "%.60s is not imported: %s", name, reason)
	}
}
