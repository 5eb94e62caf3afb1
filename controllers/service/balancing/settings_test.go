package balancing

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const plain = "scheduler: mh\nhealthChecks:\n- type: HTTP\n  port: 81\n  http: {path: /a}\n"

var spellings = map[string]string{
	"plain":          plain,
	"CRLF":           strings.ReplaceAll(plain, "\n", "\r\n"),
	"BOM":            "\ufeff" + plain,
	"indented":       "  " + strings.ReplaceAll(plain, "\n", "\n  "),
	"markers":        "# a comment\n---\n" + plain + "---\n",
	"a null field":   plain + "drain:\n",
	"JSON":           `{"scheduler":"mh","healthChecks":[{"type":"HTTP","port":81,"http":{"path":"/a"}}]}`,
	"JSON, BOM":      "\ufeff" + `{"scheduler":"mh","healthChecks":[{"type":"HTTP","port":81,"http":{"path":"/a"}}]}`,
	"JSON, tabs":     "\t{\n\t\"scheduler\":\t\"mh\",\n\t\"healthChecks\": [{\"type\": \"HTTP\", \"port\": 81, \"http\": {\"path\": \"/a\"}}]\n}\n\t",
	"JSON, escapes":  `{"scheduler":"\u006dh","healthChecks":[{"type":"HTTP","port":81,"http":{"path":"\/a"}}]}`,
	"the size limit": plain + "#" + strings.Repeat("x", MaxBytes-len(plain)-1),
}

func TestSpellingsAreEquivalent(t *testing.T) {
	want := settings{
		"scheduler": "mh", "healthChecks": []any{map[string]any{"type": "HTTP", "port": int64(81), "http": map[string]any{"path": "/a"}}},
	}
	for name, text := range spellings {
		got, err := parse(text)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
	for _, text := range []string{"", " \n\t", "{}", "null", "# nothing"} {
		if got, err := parse(text); err != nil || len(got) > 0 {
			t.Errorf("%q: got %v, %v, want no settings", text, got, err)
		}
	}
}

var mistakes = map[string]string{
	"mh":                                    "must be a YAML or JSON object",
	"scheduler=mh":                          "must be a YAML or JSON object",
	"- scheduler: mh":                       "must be a YAML or JSON object",
	"Scheduler: mh":                         `cannot declare the field "Scheduler"`,
	"spec: {scheduler: mh}":                 `cannot declare the field "spec"`,
	"realServers: [{address: 192.0.2.9}]":   `cannot declare the field "realServers"`,
	"serviceName:":                          `cannot declare the field "serviceName"`,
	"<<: {podSelector: {}}":                 `cannot declare the field "podSelector"`,
	"healthChecks: {type: TCP}":             "healthChecks must be a list",
	"deniedSources: 10.1.2.3":               "deniedSources must be a list",
	"deniedSources: [10.1.2.3/3]":           "deniedSources[0]: range \"10.1.2.3/3\" has host bits",
	"deniedSources: [10.1.2.3, 10.1.2]":     `deniedSources[1]: "10.1.2" is not an IP address`,
	"deniedSources: [10.0.0.9-10.0.0.1]":    "ends before it begins",
	"deniedSources:\n- 2001:db8::":          "quote an IPv6 address",
	"schedulerFlags: [Port]":                "schedulerFlags requires scheduler",
	"scheduler: mh\nscheduler: rr":          `line 2: key "scheduler" already set`,
	`{"drain": {"timeout":1, "timeout":2}}`: `duplicate field "drain.timeout"`,
	"scheduler: mh\n---\ndrain: {}":         "line 2: it must be a single YAML document",
	`{"scheduler": "mh"} {"drain": {}}`:     "did not find expected",
	"drain: &a {}\nslowStart: *a":           "line 2: YAML aliases are not supported",
	"drain:\n\ttimeout: 1s":                 "line 2: found character that cannot start any token; indent with spaces",
	"connectionLimit: {perSecond: .inf}":    "unsupported value",
	"#" + strings.Repeat("x", MaxBytes):     "longer than 8192 bytes",
	"drain: " + strings.Repeat("[", 8000):   "did not find expected",
}

func TestMistakesAreNamed(t *testing.T) {
	for text, want := range mistakes {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%.50q: got %v, want one line with %q", text, err, want)
		}
	}
}

// Whatever parse accepts changes only the fields that a Service can declare.
func FuzzParse(f *testing.F) {
	for _, text := range spellings {
		f.Add(text)
	}
	for text := range mistakes {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := parse(text)
		if err != nil {
			return
		}
		vs := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{ServiceName: "web"}}
		object, err := overlay(vs, &vs.Spec, s)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := json.Marshal(object); err != nil {
			t.Fatal(err)
		}
		spec, _ := object.Object["spec"].(map[string]any)
		for _, field := range allFields {
			delete(spec, field)
		}
		if diff := cmp.Diff(map[string]any{"serviceName": "web"}, spec); diff != "" {
			t.Errorf("other fields (-want +got):\n%s", diff)
		}
	})
}
