package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/types"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"text/template"
)

// A registry knows a metric only once it has a sample, which can take a kernel, a BGP session or a failure.
// So the page comes from the declarations instead, which have one of these forms:
//
//	prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lvs_name", Help: "Help."}, labels)
//	describe("lvs_name", "Help.", labels...) // or prometheus.NewDesc
//
// Options with a Namespace declare one metric for each prefix in a call such as Register(registry, "lvs_prefix").
// A descriptor has no type, so the second form declares a counter if the name ends in _total, and otherwise a gauge.
const metricPrefix = "lvs_"

type metric struct {
	name, kind, help string
	labels           []string
	namespaced       bool
}

// A metricScan collects the metrics of the packages that it reads.
type metricScan struct {
	metrics     []metric
	namespaces  []string
	problems    []error
	definitions map[string]ast.Node // the current package's functions and variables
}

func metricsPage(repository fs.FS, layout string) (string, error) {
	unshown, err := readMetrics(repository)
	if err != nil {
		return "", err
	}
	// list shows the remaining metrics with a prefix, without the labels that the template has named for all of them.
	list := func(prefix string, common ...string) string {
		var lines []string
		for _, name := range slices.Sorted(maps.Keys(unshown)) {
			if strings.HasPrefix(name, prefix) {
				lines = append(lines, entry(name, unshown[name].note(common), unshown[name].help))
				delete(unshown, name)
			}
		}
		return strings.Join(lines, "\n")
	}
	page, err := execute(layout, template.FuncMap{"metrics": list})
	if err == nil && len(unshown) > 0 {
		return "", fmt.Errorf("the template has no section for %q", slices.Sorted(maps.Keys(unshown)))
	}
	return page, err
}

func (m metric) note(common []string) string {
	own := slices.DeleteFunc(slices.Clone(m.labels), func(label string) bool { return slices.Contains(common, label) })
	if len(own) == 0 {
		return m.kind
	}
	return m.kind + ", by `" + strings.Join(own, "`, `") + "`"
}

func readMetrics(repository fs.FS) (map[string]metric, error) {
	packages, err := parsePackages(repository)
	if err != nil {
		return nil, err
	}
	var scan metricScan
	for _, files := range packages {
		scan.definitions = definitions(files)
		for _, file := range files {
			for node := range ast.Preorder(file) {
				if call, ok := node.(*ast.CallExpr); ok && len(call.Args) > 0 {
					scan.read(call)
				}
			}
		}
	}
	byName := map[string]metric{}
	for _, m := range scan.metrics {
		if m.help == "" {
			scan.problems = append(scan.problems, fmt.Errorf("the help text of %s must be one string literal", m.name))
		}
		if !m.namespaced {
			byName[m.name] = m
			continue
		}
		for _, namespace := range scan.namespaces {
			byName[namespace+"_"+m.name] = m
		}
	}
	return byName, errors.Join(scan.problems...)
}

func (s *metricScan) read(call *ast.CallExpr) {
	function, first, last := nameOf(call.Fun), call.Args[0], call.Args[len(call.Args)-1]
	options, _ := first.(*ast.CompositeLit)
	switch {
	case options != nil && isMetricOptions(options):
		s.readOptions(options, call.Args[1:])
	case function == "Register" && strings.HasPrefix(literal(last), metricPrefix):
		s.namespaces = append(s.namespaces, literal(last))
	case len(call.Args) > 1 && strings.HasPrefix(literal(first), metricPrefix):
		m := metric{name: literal(first), kind: "gauge", help: literal(call.Args[1]), labels: s.labels(call.Fun)}
		if strings.HasSuffix(m.name, "_total") {
			m.kind = "counter"
		}
		m.labels = append(m.labels, s.labels(call.Args[2:]...)...)
		s.metrics = append(s.metrics, m)
	case function == "NewDesc":
		s.expectHelper(first)
	}
}

func isMetricOptions(options *ast.CompositeLit) bool {
	return slices.Contains([]string{"CounterOpts", "GaugeOpts", "HistogramOpts", "SummaryOpts", "UntypedOpts"}, nameOf(options.Type))
}

func (s *metricScan) readOptions(options *ast.CompositeLit, rest []ast.Expr) {
	fields := map[string]ast.Expr{}
	for _, element := range options.Elts {
		if field, ok := element.(*ast.KeyValueExpr); ok {
			fields[nameOf(field.Key)] = field.Value
		}
	}
	if literal(fields["Name"]) == "" {
		s.expectHelper(fields["Name"])
		return
	}
	m := metric{
		name: literal(fields["Name"]), help: literal(fields["Help"]), namespaced: fields["Namespace"] != nil,
		kind: strings.ToLower(strings.TrimSuffix(nameOf(options.Type), "Opts")),
	}
	if constant, ok := fields["ConstLabels"].(*ast.CompositeLit); ok {
		for _, label := range constant.Elts {
			m.labels = append(m.labels, literal(label.(*ast.KeyValueExpr).Key))
		}
	}
	m.labels = append(m.labels, s.labels(rest...)...)
	s.metrics = append(s.metrics, m)
}

// expectHelper accepts a name that is a helper's parameter, because the helper's callers declare the metrics.
// A name that is computed in any other way would be missing from the page.
func (s *metricScan) expectHelper(name ast.Expr) {
	if nameOf(name) != "name" {
		s.problems = append(s.problems, fmt.Errorf(`a metric's name must be a literal that starts with %s, or a helper's parameter "name"`, metricPrefix))
	}
}

// labels returns the string literals in expressions, and in the helpers and variables that they name.
// A function literal computes the metric's value, and so has no labels.
func (s *metricScan) labels(expressions ...ast.Expr) []string {
	var labels []string
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		if label := literal(node); label != "" {
			labels = append(labels, label)
		}
		if name, ok := node.(*ast.Ident); ok && s.definitions[name.Name] != nil {
			ast.Inspect(s.definitions[name.Name], visit)
		}
		_, computesValue := node.(*ast.FuncLit)
		return !computesValue
	}
	for _, expression := range expressions {
		ast.Inspect(expression, visit)
	}
	return labels
}

// definitions returns the bodies of a package's helpers, which take a name and a help text, and its declared lists of strings.
func definitions(files []*ast.File) map[string]ast.Node {
	found := map[string]ast.Node{}
	for _, file := range files {
		for node := range ast.Preorder(file) {
			if name, body := definition(node); body != nil {
				found[name] = body
			}
		}
	}
	return found
}

func definition(node ast.Node) (name string, body ast.Node) {
	switch node := node.(type) {
	case *ast.FuncDecl:
		if isHelper(node.Type) {
			return node.Name.Name, node.Body
		}
	case *ast.AssignStmt:
		if function, ok := node.Rhs[0].(*ast.FuncLit); ok && isHelper(function.Type) {
			return nameOf(node.Lhs[0]), function.Body
		}
	case *ast.ValueSpec:
		if len(node.Values) == 1 && isStringList(node.Values[0]) {
			return node.Names[0].Name, node.Values[0]
		}
	}
	return "", nil
}

func isHelper(function *ast.FuncType) bool {
	params := function.Params.List
	return len(params) > 0 && len(params[0].Names) == 2 && params[0].Names[1].Name == "help"
}

func isStringList(value ast.Expr) bool {
	list, ok := value.(*ast.CompositeLit)
	return ok && types.ExprString(list.Type) == "[]string"
}
