package harness

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWriteReplacesOnlySection(t *testing.T) {
	section := Section{Begin: "<!-- x -->", End: "<!-- x: end -->"}
	for name, test := range map[string]struct{ page, want string }{
		"between the markers": {"a\n<!-- x -->\nold\n<!-- x: end -->\nb\n", "a\n<!-- x -->\nnew\n<!-- x: end -->\nb\n"},
		"no markers":          {"a\n", "a\n\n<!-- x -->\nnew\n<!-- x: end -->\n"},
		"empty page":          {"", "<!-- x -->\nnew\n<!-- x: end -->\n"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "page.md")
			if err := os.WriteFile(file, []byte(test.page), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := section.Write(file, "new\n"); err != nil {
				t.Fatal(err)
			}
			if got, err := os.ReadFile(file); err != nil || string(got) != test.want {
				t.Errorf("page = %q, %v, want %q", got, err, test.want)
			}
		})
	}
}

func TestWriteRejectsMissingEndMarker(t *testing.T) {
	file := filepath.Join(t.TempDir(), "page.md")
	page := "a\n<!-- x -->\nold\n"
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (Section{Begin: "<!-- x -->", End: "<!-- x: end -->"}).Write(file, "new\n"); err == nil {
		t.Error("Write() = nil, want an error")
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != page {
		t.Errorf("page = %q, %v, want it unchanged", got, err)
	}
}

func TestWriteCreatesPage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "docs", "page.md")
	if err := BenchmarkSection("x", "bench-x").Write(file, "new\n"); err != nil {
		t.Fatal(err)
	}
	const want = "<!-- x: written by make bench-x -->\nnew\n<!-- x: end -->\n"
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("page = %q, %v, want %q", got, err, want)
	}
}
