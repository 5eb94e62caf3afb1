// Command refdocs generates the reference pages for conditions, chart values and metrics from their sources.
// Run it in the root of the repository:
//
//	go run ./hack/refdocs
//
// Each page has a template with its introduction and its order. conditions.go, values.go and metrics.go
// describe what they expect of the sources. The command fails if a page would omit anything.
package main

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
)

//go:embed templates
var templates embed.FS

// pages maps each page to the function that fills in its template from the repository.
var pages = map[string]func(repository fs.FS, layout string) (string, error){
	"conditions.md":   conditionsPage,
	"chart-values.md": valuesPage,
	"metrics.md":      metricsPage,
}

func main() {
	for name := range pages {
		if err := generate(name); err != nil {
			fmt.Fprintf(os.Stderr, "refdocs: %s: %v\n", name, err)
			os.Exit(1)
		}
	}
}

func generate(name string) error {
	layout, err := templates.ReadFile("templates/" + name + ".tmpl")
	if err != nil {
		return err
	}
	page, err := pages[name](os.DirFS("."), string(layout))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("docs/reference", name), []byte(page), 0o644)
}

func execute(layout string, functions template.FuncMap) (string, error) {
	parsed, err := template.New("page").Funcs(functions).Parse(layout)
	if err != nil {
		return "", err
	}
	var page strings.Builder
	err = parsed.Execute(&page, nil)
	return page.String(), err
}

// entry formats one item of a list. Lists fit on a phone, where tables do not.
func entry(name, note, text string) string {
	if note != "" {
		note = " (" + note + ")"
	}
	return fmt.Sprintf("- **`%s`**%s: %s", name, note, text)
}

var pagePath = regexp.MustCompile(`\bdocs/((?:[\w-]+/)*([\w-]+)\.md(?:#[\w-]+)?)`)

// prose joins the lines of a comment's first paragraph, except for list items, and turns the paths of pages into links.
func prose(comment string) string {
	paragraph, _, _ := strings.Cut(strings.TrimSpace(comment), "\n\n")
	items := strings.Split(paragraph, "\n- ")
	for i, item := range items {
		items[i] = strings.Join(strings.Fields(item), " ")
	}
	return pagePath.ReplaceAllString(strings.Join(items, "\n  - "), "[$2](../$1)")
}
