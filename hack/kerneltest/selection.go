package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	hasBuildTag  = regexp.MustCompile(`(?m)^//go:build (.*[ (])?` + buildTag + `\b`)
	testFunction = regexp.MustCompile(`(?m)^func (Test\w*)\(\w+ \*testing\.T\)`)
)

// selectTests returns the value of -test.run for a package, or "" if it has no test to run. It omits
// the files without buildTag, whose tests need no emulation.
func selectTests(pkg listedPackage, opts options) (string, error) {
	top, subtests, _ := strings.Cut(opts.run, "/")
	run, err := regexp.Compile(top)
	if err != nil {
		return "", fmt.Errorf("-run: %w", err)
	}
	skip, err := regexp.Compile(opts.skip)
	if err != nil {
		return "", fmt.Errorf("-skip: %w", err)
	}
	names, err := taggedTests(pkg)
	names = slices.DeleteFunc(names, func(name string) bool {
		return !run.MatchString(name) || opts.skip != "" && skip.MatchString(name)
	})
	if len(names) == 0 {
		return "", err
	}
	return strings.TrimSuffix("^("+strings.Join(names, "|")+")$/"+subtests, "/"), nil
}

func taggedTests(pkg listedPackage) (names []string, err error) {
	for _, file := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
		text, err := os.ReadFile(filepath.Join(pkg.Dir, file))
		if err != nil {
			return nil, err
		}
		if !hasBuildTag.Match(text) {
			continue
		}
		for _, match := range testFunction.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names, nil
}
