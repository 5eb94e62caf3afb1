package main

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

// A fixture is a source file with a template and the page that they produce.
type fixture struct{ page, file, source, layout, want string }

// The fixtures write an apostrophe for each backquote, which a raw string cannot hold.
var fixtures = map[string]fixture{
	"conditions": {
		page: "conditions.md", file: "api/a.go",
		source: `package a
// ConditionReady says whether it works.
//
// This is for developers.
//   - Director: It covers the kernel.
const ConditionReady = "Ready"
const (
	// ReasonDown means that the link
	// is down. This is for developers.
	//   - Service Ready (False)
	//   - Director Ready (Unknown): It has its own sentence.
	ReasonDown = "Down"
	// Moved means that kube-vip took over.
	//   - Event
	Moved Reason = "Moved"
	// ReasonOld is gone.
	//
	// Deprecated: Nothing reports it.
	ReasonOld = "Old"
)`,
		layout: `{{condition "Service" "Ready"}}|{{condition "Director" "Ready"}}|{{reasons "Event"}}`,
		want: "### Ready\n\n'Ready' says whether it works.\n\n- **'Down'** (False): The link is down.|" +
			"### Ready of a Director\n\nIt covers the kernel.\n\n- **'Down'** (Unknown): It has its own sentence.|" +
			"- **'Moved'**: kube-vip took over.",
	},
	"values": {
		page: "chart-values.md", file: valuesFile,
		source: `# The header.

# Addresses. A change
# moves them:
# - One form.
#
#   range: an example
range: null

# See docs/faq.md. A change restarts it.
agent:
  # Its share.
  resources:
    # This is not shown.
    limits:
      memory: 1Gi
`,
		layout: "{{general}}|{{sections}}",
		want: "- **'range'** (unset): Addresses. A change moves them:\n  - One form.|" +
			"## agent\n\nSee [faq](../faq.md). A change restarts it.\n\n- **'agent.resources'** (map, '{limits: {memory: 1Gi}}'): Its share.",
	},
	"metrics": {
		page: "metrics.md", file: "internal/a/a.go",
		source: `package a
var common = []string{"pool", "vip"}
func describe(name, help string, labels ...string) *Desc { return prometheus.NewDesc(name, help, append(common, labels...), nil) }
var drops = describe("lvs_drops_total", "Drops.", "peer")
var up = prometheus.NewDesc("lvs_up", "Up.", nil, nil)
var passes = prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "lvs_pass", Help: "Time.", ConstLabels: Labels{"k": "v"}}, []string{"verb"})
var shared = prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: prefix, Name: "n", Help: "Shared."}, func() float64 { return f("x") })
func init() { d.Register(r, "lvs_a"); d.Register(r, "lvs_b") }`,
		layout: `{{metrics "lvs_" "vip"}}`,
		want: "- **'lvs_a_n'** (gauge): Shared.\n- **'lvs_b_n'** (gauge): Shared.\n- **'lvs_drops_total'** (counter, by 'pool', 'peer'): Drops.\n" +
			"- **'lvs_pass'** (histogram, by 'k', 'verb'): Time.\n- **'lvs_up'** (gauge): Up.",
	},
}

func (f fixture) generate() (string, error) {
	return pages[f.page](fstest.MapFS{f.file: {Data: []byte(f.source)}}, f.layout)
}

func TestPages(t *testing.T) {
	for name, f := range fixtures {
		got, err := f.generate()
		if diff := cmp.Diff(strings.ReplaceAll(f.want, "'", "`"), got); err != nil || diff != "" {
			t.Errorf("%s: error %v, difference (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestIncompleteSourcesAreRefused(t *testing.T) {
	for _, tc := range []struct{ fixture, old, replacement, want string }{
		{"conditions", "ReasonDown means that", "ReasonDown is when", "ReasonDown needs a comment"},
		{"conditions", "took over.", "took over", "Moved needs a comment"},
		{"conditions", "//   - Event", "//", "Moved needs a comment"},
		{"conditions", "Deprecated:", "Note:", "ReasonOld needs a comment"},
		{"conditions", "Service Ready", "Service Other", `no section for ["Service Other"]`},
		{"conditions", "const (", "const ConditionNew = \"New\"\nconst (", `no section for ["New"]`},
		{"conditions", "ConditionReady says", "It says", "the condition Ready needs"},
		{"values", "  # Its share.\n", "", "agent.resources has no comment"},
		{"values", "A change restarts it.", "", "neither agent.resources nor its section"},
		{"metrics", `"lvs_pass"`, `"pass"`, `no section for ["pass"]`},
		{"metrics", `"lvs_up"`, `prefix + "up"`, "must be a literal"},
		{"metrics", `"lvs_pass"`, "passName", "must be a literal"},
		{"metrics", `"Drops."`, "text", "help text of lvs_drops_total"},
	} {
		f := fixtures[tc.fixture]
		f.source = strings.Replace(f.source, tc.old, tc.replacement, 1)
		if _, err := f.generate(); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("with %q for %q: got %v, want an error with %q", tc.replacement, tc.old, err, tc.want)
		}
	}
}
