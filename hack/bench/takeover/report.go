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

// series holds the rounds of one system, variant and event.
type series struct {
	name   string
	event  plan.Event
	rows   []row
	failed int
}

// group splits rows into series, ordered by event and then by system.
func group(rows []row) []series {
	var all []series
	for _, event := range append(plan.Events(), plan.SteadyLoad) {
		for _, system := range plan.Systems() {
			for _, variant := range variantsOf(rows, system) {
				if s := seriesOf(rows, event, system, variant); len(s.rows)+s.failed > 0 {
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
		switch {
		case r.Event != event || r.System != system || r.Variant != variant:
		case r.Error != "":
			s.failed++
		default:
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

// table formats the rows as Markdown.
func table(rows []row) string {
	var b strings.Builder
	b.WriteString("| event | system | rounds | outage, ms | failing, ms | failed requests | surviving connections | moves | CPU, % |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|\n")
	for _, s := range group(rows) {
		rounds := fmt.Sprint(len(s.rows))
		if s.failed > 0 {
			rounds += fmt.Sprintf(", and %d that could not be measured", s.failed)
		}
		if len(s.rows) == 0 {
			fmt.Fprintf(&b, "| %s | %s | %s | | | | | | |\n", s.event, s.name, rounds)
			continue
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s of %d | %s of %d | %s | %d |\n", s.event, s.name, rounds,
			s.values(func(r row) int64 { return r.OutageMs }),
			s.values(func(r row) int64 { return r.FailingMs }),
			s.values(func(r row) int64 { return int64(r.Failed) }),
			s.values(func(r row) int64 { return int64(r.Requests) }).median,
			s.values(func(r row) int64 { return int64(r.Survived) }), plan.OpenConnections,
			s.values(func(r row) int64 { return int64(r.Moves) }),
			s.values(func(r row) int64 { return r.CPUPercent }).median)
	}
	return b.String()
}

// report returns the table with its origin and any warnings.
func report(rows []row) string {
	origins := make([]harness.Origin, len(rows))
	for i, r := range rows {
		origins[i] = r.Origin
	}
	var b strings.Builder
	origin, mixed := harness.Summarize(origins...)
	fmt.Fprintln(&b, origin)
	if mixed {
		b.WriteString("**These results combine several commits or machines.**\n")
	}
	if starved := count(rows, func(r row) bool { return r.Error == "" && r.Starved() }); starved > 0 {
		fmt.Fprintf(&b, "**In %d rounds the client could not keep up its request rate. The machine was busy, so the results are unreliable.**\n", starved)
	}
	b.WriteString("\n" + table(rows))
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
