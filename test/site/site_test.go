//go:build site

package site

import (
	"flag"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/net/html"
)

// root is the repository root.
const root = "../.."

var (
	siteDir    = flag.String("site", "", "the directory that make site has written")
	base       = flag.String("base", "", "the SITE_BASE of that build")
	repository = flag.String("repository", "", "the repository to which that build links")
)

// page is a Markdown file of the manual, and the HTML that was built from it.
type page struct {
	markdown string
	document *html.Node
}

// pages returns all pages of the manual by the path of their URL.
func pages(t *testing.T) map[string]page {
	t.Helper()
	all := map[string]page{}
	docs := os.DirFS(filepath.Join(root, "docs"))
	err := fs.WalkDir(docs, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".md" {
			return err
		}
		markdown, err := fs.ReadFile(docs, name)
		if err != nil {
			return err
		}
		file := strings.TrimSuffix(name, ".md") + ".html"
		path := *base + file
		if name == "README.md" {
			file, path = "index.html", *base
		}
		built, err := os.ReadFile(filepath.Join(*siteDir, file))
		if err != nil {
			return err
		}
		document, err := html.Parse(strings.NewReader(string(built)))
		all[path] = page{string(markdown), document}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// attribute returns the value of a node's attribute, or "" if it has none.
func attribute(node *html.Node, name string) string {
	for _, a := range node.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

// byID returns the element with an ID, or nil.
func byID(document *html.Node, id string) *html.Node {
	for node := range document.Descendants() {
		if attribute(node, "id") == id {
			return node
		}
	}
	return nil
}

func exists(elements ...string) bool {
	_, err := os.Stat(filepath.Join(elements...))
	return err == nil
}

// resolves reports whether a link or a resource, relative to the page at path from, has a target.
// It does not follow links to other sites.
func resolves(all map[string]page, from, reference string, isLink bool) bool {
	target, err := (&url.URL{Path: from}).Parse(reference)
	if err != nil {
		return false
	}
	if file, ok := strings.CutPrefix(reference, *repository); ok && isLink {
		file, _, _ = strings.Cut(file, "#")
		match := regexp.MustCompile(`^/(?:blob|edit)/main/(.*)`).FindStringSubmatch(file)
		return match == nil || exists(root, match[1])
	}
	if target.IsAbs() || target.Host != "" {
		return isLink || target.Scheme == "data"
	}
	if page, ok := all[target.Path]; ok {
		return target.Fragment == "" || byID(page.document, target.Fragment) != nil
	}
	file, ok := strings.CutPrefix(target.Path, *base)
	return ok && exists(*siteDir, file)
}

func TestLinksAndResourcesResolve(t *testing.T) {
	all := pages(t)
	for path, page := range all {
		for node := range page.document.Descendants() {
			for _, reference := range []string{attribute(node, "href"), attribute(node, "src")} {
				if reference != "" && !resolves(all, path, reference, node.Data == "a") {
					t.Errorf("%s: <%s> refers to %s, which the site or the repository lacks", path, node.Data, reference)
				}
			}
		}
	}
}

func TestNavigationListsEveryPage(t *testing.T) {
	all := pages(t)
	// The site's title links to the home page.
	listed := []string{*base}
	for node := range byID(all[*base].document, "VPSidebarNav").Descendants() {
		listed = append(listed, attribute(node, "href"))
	}
	for path := range all {
		if !slices.Contains(listed, path) {
			t.Errorf("the navigation lacks %s: make it the first link of a list item in docs/README.md", path)
		}
	}
}

// Messages and alerts name anchors to which no page links. test/docs checks them by the same rule.
func TestHeadingsHaveGitHubsAnchors(t *testing.T) {
	var (
		fencedBlock = regexp.MustCompile("(?ms)^[ \t]*```.*?^[ \t]*```")
		heading     = regexp.MustCompile(`(?m)^#{1,6} +(.*\S)`)
		ignored     = regexp.MustCompile(`\]\([^)]*\)|[^\pL\pN _-]`)
	)
	for path, page := range pages(t) {
		count := map[string]int{}
		for _, match := range heading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page.markdown, ""), -1) {
			anchor := strings.ReplaceAll(ignored.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-")
			count[anchor]++
			if n := count[anchor]; n > 1 {
				anchor += "-" + strconv.Itoa(n-1)
			}
			if byID(page.document, anchor) == nil {
				t.Errorf("%s lacks the anchor %s", path, anchor)
			}
		}
	}
}
