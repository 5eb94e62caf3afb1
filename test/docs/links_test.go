package docs

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// checkTarget reports an error unless path exists and, if anchor is set, has that heading.
func checkTarget(t *testing.T, source, path, anchor string) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(root, path)); err != nil {
		t.Errorf("%s refers to %s, which does not exist", source, path)
	} else if anchor != "" && !slices.Contains(anchors(read(t, path)), anchor) {
		t.Errorf("%s refers to %s#%s, but the page has no such heading", source, path, anchor)
	}
}

func TestRelativeLinksResolve(t *testing.T) {
	for _, page := range files(t, ".", "*.md") {
		for _, link := range links(read(t, page)) {
			target, err := url.Parse(link)
			switch {
			case err != nil:
				t.Errorf("%s: %v", page, err)
			case target.IsAbs():
				// External links would need network access.
			case target.Path == "":
				checkTarget(t, page, page, target.Fragment)
			default:
				checkTarget(t, page, filepath.Join(filepath.Dir(page), target.Path), target.Fragment)
			}
		}
	}
}

func TestLinkLabelsAreDefined(t *testing.T) {
	for _, page := range files(t, ".", "*.md") {
		prose := withoutCode(read(t, page))
		for _, match := range linkByLabel.FindAllStringSubmatch(prose, -1) {
			if !strings.Contains(prose, "\n["+match[1]+"]: http") {
				t.Errorf("%s has no URL for the label [%s]", page, match[1])
			}
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	listed := []string{index}
	for _, link := range links(read(t, index)) {
		listed = append(listed, filepath.Join("docs", link))
	}
	for _, page := range files(t, "docs", "*.md") {
		if !slices.Contains(listed, page) {
			t.Errorf("%s has no link to %s", index, page)
		}
	}
}

func TestPagesNamedInSourceExist(t *testing.T) {
	mention := regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	for _, file := range files(t, ".", "*.go", "*.yaml", "*.yml", "*.json", "*.tpl", "*.sh", "NOTES.txt", "Makefile", "Dockerfile") {
		for _, match := range mention.FindAllStringSubmatch(read(t, file), -1) {
			checkTarget(t, file, match[1], match[2])
		}
	}
}

// The plugin joins these links from a constant and a heading, so TestPagesNamedInSourceExist cannot see them.
func TestWhyLinksToTroubleshooting(t *testing.T) {
	section := regexp.MustCompile(`\bSection = "([\w-]+)`)
	found := 0
	for _, file := range files(t, "cmd/kubectl-lvs", "*.go") {
		for _, match := range section.FindAllStringSubmatch(read(t, file), -1) {
			found++
			checkTarget(t, file, "docs/troubleshooting.md", match[1])
		}
	}
	if found == 0 {
		t.Errorf("nothing in the plugin matches %s", section)
	}
}

// An installed release keeps printing its links, although they lead to the current manual.
func TestReleasedLinksResolve(t *testing.T) {
	const list = "test/docs/testdata/released-links.txt"
	for line := range strings.Lines(read(t, list)) {
		if link := strings.TrimSpace(line); link != "" && !strings.HasPrefix(link, "#") {
			path, anchor, _ := strings.Cut(link, "#")
			checkTarget(t, list, path, anchor)
		}
	}
}

func TestEveryAlertHasARunbook(t *testing.T) {
	runbooks := read(t, "docs/runbooks.md")
	for _, rule := range strings.Split(read(t, "charts/lvs-operator/monitoring/alerts.yaml"), "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		runbook := regexp.MustCompile(`## ` + name + `\n\n\*\*Impact:(.+\n)+\n    kubectl .*\n\n[^#\s]`)
		if !strings.Contains(rule, "/docs/runbooks.md#"+strings.ToLower(name)+"\n") || !runbook.MatchString(runbooks) {
			t.Errorf("%s does not link to a runbook with its impact, a command and remedies", name)
		}
	}
}
