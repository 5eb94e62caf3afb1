package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

// statistics are the median and the range of a set of numbers.
type statistics struct{ median, low, high int64 }

func statisticsOf(numbers []int64) statistics {
	return statistics{median: harness.Median(numbers), low: slices.Min(numbers), high: slices.Max(numbers)}
}

// String returns the median, followed by the range if the numbers differ.
func (s statistics) String() string {
	if s.low == s.high {
		return fmt.Sprint(s.median)
	}
	return fmt.Sprintf("%d (%d to %d)", s.median, s.low, s.high)
}

// series holds the measured rounds of one system, variant and event.
type series struct {
	name  string
	event plan.Event
	rows  []row
}

// group splits rows into series, ordered by event and then by system.
func group(rows []row) []series {
	var all []series
	for _, event := range append(plan.Events(), plan.SteadyLoad) {
		for _, system := range plan.Systems() {
			for _, variant := range variantsOf(rows, system) {
				if s := seriesOf(rows, event, system, variant); len(s.rows) > 0 {
					all = append(all, s)
				}
			}
		}
	}
	return all
}

func seriesOf(rows []row, event plan.Event, system plan.System, variant string) series {
	s := series{name: round{System: system, Variant: variant}.name(", "), event: event}
	for _, r := range rows {
		sameSystem := r.System == system && r.Variant == variant
		measured := r.Error == ""
		if sameSystem && measured && r.Event == event {
			s.rows = append(s.rows, r)
		}
	}
	return s
}

// variantsOf returns a system's variants in the order of their first rows.
func variantsOf(rows []row, system plan.System) []string {
	var variants []string
	for _, r := range rows {
		if r.System == system && !slices.Contains(variants, r.Variant) {
			variants = append(variants, r.Variant)
		}
	}
	return variants
}

// values returns the statistics of one field.
func (s series) values(field func(row) int64) statistics {
	numbers := make([]int64, len(s.rows))
	for i, r := range s.rows {
		numbers[i] = field(r)
	}
	return statisticsOf(numbers)
}

// tables formats the rows as Markdown. A director's failure has no times, which the native benchmark measures.
func tables(rows []row) string {
	var directors, servers strings.Builder
	directors.WriteString("| Director's event | System | Rounds | Surviving connections | Moves |\n|---|---|---|---|---|\n")
	servers.WriteString("| Real server's event | System | Rounds | Surviving connections | Failing, ms | Failed requests |\n|---|---|---|---|---|---|\n")
	for _, s := range group(rows) {
		survived := s.values(func(r row) int64 { return int64(r.Survived) })
		common := fmt.Sprintf("| %s | %s | %d | %s of %d", s.event, s.name, len(s.rows), survived, plan.OpenConnections)
		if !s.event.Backend() {
			fmt.Fprintf(&directors, "%s | %s |\n", common, s.values(func(r row) int64 { return int64(r.Moves) }))
			continue
		}
		fmt.Fprintf(&servers, "%s | %s | %s of %d |\n", common,
			s.values(func(r row) int64 { return r.FailingMs }),
			s.values(func(r row) int64 { return int64(r.Failed) }),
			s.values(func(r row) int64 { return int64(r.Requests) }).median)
	}
	return directors.String() + "\n" + servers.String()
}

func originOf(rows []row) (sentence string, mixed bool) {
	origins := make([]harness.Origin, len(rows))
	for i, r := range rows {
		origins[i] = r.Origin
	}
	return harness.Summarize(origins...)
}

// report returns the tables with their origin, and lists failed rounds and false takeovers.
func report(rows []row) string {
	var b strings.Builder
	origin, _ := originOf(rows)
	b.WriteString(origin + "\n\n" + tables(rows))
	for _, r := range rows {
		if r.Error != "" {
			fmt.Fprintf(&b, "\nNot measured: %s: %s\n", r.round, strings.ReplaceAll(r.Error, "\n", " "))
		} else if r.MovedBefore > 0 {
			fmt.Fprintf(&b, "\nThe VIP moved %d times before the event: %s\n", r.MovedBefore, r.round)
		}
	}
	return b.String()
}

func count(rows []row, match func(row) bool) int {
	n := 0
	for _, r := range rows {
		if match(r) {
			n++
		}
	}
	return n
}
