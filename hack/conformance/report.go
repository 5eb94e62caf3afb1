package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// source is the file in the Kubernetes repository that defines the specs.
const source = "test/e2e/network/loadbalancer.go"

// spec is a subset of Ginkgo's types.SpecReport.
type spec struct {
	ContainerHierarchyTexts []string
	LeafNodeText            string
	LeafNodeLocation        struct {
		FileName   string
		LineNumber int
	}
	State   string
	RunTime time.Duration
	Failure struct{ Message string }
}

func (s spec) line() int { return s.LeafNodeLocation.LineNumber }

// name returns the spec's name without labels and without the common prefix.
func (s spec) name() string {
	words := strings.Fields(strings.Join(s.ContainerHierarchyTexts, " ") + " " + s.LeafNodeText)
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word[0] == '[' || word == "LoadBalancers" }), " ")
}

// needsFinalizer reports whether this is the spec that is expected to fail.
func (s spec) needsFinalizer() bool { return strings.Contains(s.LeafNodeText, "cleanup finalizer") }

// isRollingUpdate reports whether the spec updates pods under load.
func (s spec) isRollingUpdate() bool { return strings.Contains(s.LeafNodeText, "rolling update") }

// asExpected reports whether the spec passed or, for the finalizer spec, failed only because of the
// missing finalizer.
func (s spec) asExpected() bool {
	if s.needsFinalizer() {
		return s.State == "failed" && strings.Contains(s.Failure.Message, "hasFinalizer=true")
	}
	return s.State == "passed"
}

// readReport returns the load balancer specs of a report, in source order.
func readReport(file string) ([]spec, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("reading the report: %w", err)
	}
	var suites []struct{ SpecReports []spec }
	if err := json.Unmarshal(content, &suites); err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	var specs []spec
	for _, suite := range suites {
		specs = append(specs, suite.SpecReports...)
	}
	specs = slices.DeleteFunc(specs, func(s spec) bool { return !strings.HasSuffix(s.LeafNodeLocation.FileName, source) })
	slices.SortFunc(specs, func(a, b spec) int { return cmp.Compare(a.line(), b.line()) })
	return specs, nil
}

// table lists the specs in Markdown.
func table(specs []spec) string {
	var rows strings.Builder
	passed := 0
	for _, s := range specs {
		result := s.State
		if result == "passed" {
			passed++
		} else if s.asExpected() {
			result += ", on purpose"
		}
		fmt.Fprintf(&rows, "| %s | %s |\n", s.name(), result)
	}
	return fmt.Sprintf("%d of %d specs passed.\n\n| spec | result |\n|---|---|\n%s", passed, len(specs), &rows)
}
