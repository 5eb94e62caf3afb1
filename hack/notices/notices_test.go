package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestNoticesAreCurrent finds a new module and a changed text without go-licenses, which CI would have to build.
func TestNoticesAreCurrent(t *testing.T) {
	const root = "../.."
	content, err := os.ReadFile(filepath.Join(root, fileName))
	if err != nil {
		t.Fatal(err)
	}
	committed := notices{}
	for _, section := range strings.Split(string(content), sectionRule)[1:] {
		modules, text, _ := strings.Cut(section, textRule)
		committed[strings.TrimSuffix(text, "\n")] = strings.Split(modules, "\n")
	}
	current := notices{}
	for _, system := range systems {
		modules, err := system.modules(t.Context(), root)
		if err != nil || len(modules) == 0 {
			t.Fatalf("found %d modules for %s: %v", len(modules), system.os, err)
		}
		if err := current.addTopLevel(modules); err != nil {
			t.Fatal(err)
		}
	}
	for text, modules := range current {
		for _, module := range modules {
			if !slices.Contains(committed[text], module) {
				t.Errorf("%s lacks a license or notice of %s: run make notices", fileName, module)
			}
		}
	}
}
