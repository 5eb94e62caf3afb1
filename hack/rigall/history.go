package main

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
)

// selectScenarios refuses a pattern for subtests, because a result stands for a whole scenario.
func selectScenarios(tests []string, pattern string) ([]string, error) {
	if strings.Contains(pattern, "/") {
		return nil, fmt.Errorf("RUN=%s selects subtests: use make test-rig for that", pattern)
	}
	selects, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("RUN=%s: %w", pattern, err)
	}
	selected := slices.DeleteFunc(slices.Sorted(slices.Values(tests)), func(test string) bool { return !selects.MatchString(test) })
	if len(selected) == 0 {
		return nil, fmt.Errorf("RUN=%s matches no scenario", pattern)
	}
	return selected, nil
}

// history holds the attempts of all runs. Those of one scenario are in order of time.
type history []result

// attempts returns the results that are valid for a fingerprint.
func (h history) attempts(scenario, fingerprint string) history {
	return slices.DeleteFunc(slices.Clone(h), func(r result) bool { return r.Scenario != scenario || r.Fingerprint != fingerprint })
}

// last returns the latest attempt, or a result with the status notRun.
func (h history) last() result {
	if len(h) == 0 {
		return result{Status: notRun}
	}
	return h[len(h)-1]
}

// expectedSeconds is the duration of the last pass with any fingerprint. A scenario without one may be the longest.
func (h history) expectedSeconds(scenario string) float64 {
	for _, r := range slices.Backward(h) {
		if r.Scenario == scenario && r.Status == passed {
			return r.Seconds
		}
	}
	return math.Inf(1)
}

// pending returns the scenarios to run. Those with the fewest attempts come first, so that a failing one cannot use up
// each limited run. Among them the longest come first, so that the guests finish at about the same time.
func (h history) pending(scenarios []string, fingerprint string) (queue []string) {
	tried := map[string]int{}
	for _, scenario := range scenarios {
		if attempts := h.attempts(scenario, fingerprint); attempts.last().Status != passed {
			queue, tried[scenario] = append(queue, scenario), len(attempts)
		}
	}
	slices.SortStableFunc(queue, func(a, b string) int {
		return cmp.Or(cmp.Compare(tried[a], tried[b]), cmp.Compare(h.expectedSeconds(b), h.expectedSeconds(a)))
	})
	return queue
}

// table returns a row for each scenario, and the totals. A pass does not hide a failure with the same fingerprint.
func (h history) table(scenarios []string, fingerprint, dir string) (text string, allPassed bool) {
	var rows strings.Builder
	columns := tabwriter.NewWriter(&rows, 0, 0, 2, ' ', 0)
	fmt.Fprintln(columns, "SCENARIO\tRESULT\tTIME\tCOMMIT\tDETAILS")
	counts, flaky := map[status]int{}, 0
	for _, scenario := range scenarios {
		attempts := h.attempts(scenario, fingerprint)
		last := attempts.last()
		counts[last.Status]++
		if last.Status == notRun {
			fmt.Fprintf(columns, "%s\t%s\t-\t-\t-\n", scenario, notRun)
			continue
		}
		details := cmp.Or(last.details(dir), "-")
		failures := slices.DeleteFunc(attempts, func(r result) bool { return r.Status != failed })
		if last.Status == passed && len(failures) > 0 {
			flaky++
			details = fmt.Sprintf("attempts that failed before: %d; %s", len(failures), failures.last().details(dir))
		}
		fmt.Fprintf(columns, "%s\t%s\t%s\t%s\t%s\n", scenario, last.Status, last.duration(), last.Commit, strings.ReplaceAll(details, "\t", " "))
	}
	_ = columns.Flush() // A strings.Builder cannot fail.
	fmt.Fprintf(&rows, "\n%d passed (%d after a failure), %d failed, %d skipped, %d not run\n", counts[passed], flaky, counts[failed], counts[skipped], counts[notRun])
	return rows.String(), counts[passed] == len(scenarios)
}
