package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const root = "../.."

// entries returns the lines of a file of all releases that have it, without comments.
func entries(t *testing.T, name string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata/*", name))
	if len(files) == 0 {
		t.Fatalf("no release has %s: %v", name, err)
	}
	var text []byte
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, content...)
	}
	var found []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

// TestNamesRemain finds each released metric, annotation and reason as a string in the product's
// source. It detects a removal or a rename; each package tests the behavior.
func TestNamesRemain(t *testing.T) {
	var source strings.Builder
	for _, directory := range []string{"api", "cmd", "controllers", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, directory), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			source.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range entries(t, "names.txt") {
		if !strings.Contains(source.String(), strconv.Quote(name)) {
			t.Errorf("%q was released and is gone", name)
		}
	}
}
