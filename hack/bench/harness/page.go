package harness

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// Section is a generated part of a Markdown page. Begin and End are the lines that enclose it.
type Section struct{ Begin, End string }

// BenchmarkSection returns the section of a benchmark that the given make target runs.
func BenchmarkSection(name, target string) Section {
	return Section{Begin: "<!-- " + name + ": written by make " + target + " -->", End: "<!-- " + name + ": end -->"}
}

// Write replaces the section in a page. It appends the section if the page has none, and creates the
// page if necessary.
func (s Section) Write(file, text string) error {
	content, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading %s: %w", file, err)
	}
	page, err := s.replace(string(content), text)
	if err != nil {
		return fmt.Errorf("writing the table into %s: %w", file, err)
	}
	return WriteFile(file, []byte(page))
}

func (s Section) replace(page, text string) (string, error) {
	before, rest, found := strings.Cut(page, s.Begin)
	if !found {
		if page != "" {
			page = strings.TrimRight(page, "\n") + "\n\n"
		}
		return page + s.Begin + "\n" + text + s.End + "\n", nil
	}
	_, after, found := strings.Cut(rest, s.End)
	if !found {
		return "", fmt.Errorf("the end marker %q is missing", s.End)
	}
	return before + s.Begin + "\n" + text + s.End + after, nil
}
