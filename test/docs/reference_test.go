package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// tableKeys returns the code spans in the first columns of a page's tables. A name that occurs
// only in prose or in a later column has no entry of its own.
func tableKeys(page string, columns int) []string {
	var keys []string
	for line := range strings.Lines(page) {
		if cells := strings.Split(line, "|"); cells[0] == "" && len(cells) > columns {
			for _, span := range codeSpan.FindAllString(strings.Join(cells[1:columns+1], " "), -1) {
				keys = append(keys, strings.Trim(span, "`"))
			}
		}
	}
	return keys
}

// constants returns the values of the string constants below dir whose names match a pattern.
func constants(t *testing.T, dir, pattern string) []string {
	t.Helper()
	matches := regexp.MustCompile(pattern).MatchString
	var values []string
	for _, path := range files(t, dir, "*.go") {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, read(t, path), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 || !matches(spec.Names[0].Name) {
				continue
			}
			if literal, ok := spec.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
				values = append(values, strings.Trim(literal.Value, "\"`"))
			}
		}
	}
	if len(values) == 0 {
		t.Fatalf("no constant in %s matches %s", dir, pattern)
	}
	return values
}

func TestEveryReasonIsDocumented(t *testing.T) {
	const page = "docs/reference/conditions.md"
	documented := tableKeys(read(t, page), 2)
	for _, dir := range []string{"api", "controllers", "internal"} {
		for _, reason := range constants(t, dir, `^([Rr]eason|Event)[A-Z]`) {
			if !slices.Contains(documented, reason) {
				t.Errorf("%s has no table row for the reason %s, declared in %s/", page, reason, dir)
			}
		}
	}
}

func TestEveryConditionIsDocumented(t *testing.T) {
	const page = "docs/reference/conditions.md"
	text := read(t, page)
	for _, condition := range constants(t, "api", `^(Pod)?Condition[A-Z]`) {
		if !strings.Contains(text, "`"+condition+"`") {
			t.Errorf("%s does not mention the condition %s", page, condition)
		}
	}
}

// TestChartValuesMatchTheirReference compares the page with the first two levels of values.yaml.
// Deeper levels are Kubernetes types or DirectorPool fields, which have their own references.
func TestChartValuesMatchTheirReference(t *testing.T) {
	const page = "docs/reference/chart-values.md"
	var defaults map[string]any
	if err := yaml.Unmarshal([]byte(read(t, "charts/lvs-operator/values.yaml")), &defaults); err != nil {
		t.Fatal(err)
	}
	var values []string
	for name, value := range defaults {
		section, _ := value.(map[string]any)
		if len(section) == 0 {
			values = append(values, name)
		}
		for key := range section {
			values = append(values, name+"."+key)
		}
	}
	documented := tableKeys(read(t, page), 1)
	for _, value := range values {
		if !slices.Contains(documented, value) {
			t.Errorf("%s has no table row for the value %s", page, value)
		}
	}
	for _, value := range documented {
		if !slices.Contains(values, value) {
			t.Errorf("%s describes %s, which is not in values.yaml", page, value)
		}
	}
}
