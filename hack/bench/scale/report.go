package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
)

// pageSection is where a page has the table.
func pageSection() stage.Section {
	return stage.Section{Begin: "<!-- scale: written by make bench-scale -->", End: "<!-- scale: end -->"}
}

// line is a line of the table.
type line struct {
	name   string
	figure figure
	// minus is a figure that is taken off.
	minus figure
	// peer is what the value is divided by: another system's with as many virtual servers,
	// or ours with so many.
	peer     system
	baseline int
	// goal is the largest ratio that is good, 0 for none.
	goal float64
}

func lines() []line {
	return []line{
		{name: "from nothing", figure: fromNothing, peer: ipvsadm, goal: 2},
		{name: "one change", figure: oneChange, baseline: 10, goal: 2},
		{name: "restart, requests lost", figure: restart},
		{name: "restart, entries written", figure: restartEdit},
		{name: "statuses", figure: statuses, peer: bare, goal: 2},
		{name: "memory", figure: memory},
		{name: "memory, most", figure: memoryPeak},
		{name: "processor", figure: restCPU, baseline: 500},
		{name: "requests", figure: restAsked, baseline: 500},
		{name: "takeover, first", figure: takeover1st, baseline: 10},
		{name: "takeover, all", figure: takeover, minus: takeover1st, peer: bare, goal: 2},
	}
}

// units are short for a table.
func units(f figure) string {
	switch f {
	case restart, restartEdit:
		return ""
	case memory, memoryPeak:
		return " MB"
	case restCPU:
		return " %"
	case restAsked:
		return "/min"
	default:
		return " s"
	}
}

// section is the table with where, when and of what it was measured.
func section(rows []row) string {
	var machines, commits, days []string
	var counts []int
	for _, r := range rows {
		day, _, _ := strings.Cut(r.At, "T")
		machines, commits, days = include(machines, r.Machine), include(commits, r.Commit), include(days, day)
		counts = include(counts, r.VirtualServers)
	}
	slices.Sort(days)
	slices.Sort(counts)
	var b strings.Builder
	fmt.Fprintf(&b, "Measured on %s, of commit %s, on: %s. Values are medians; × is the ratio to what a figure is compared with.\n\n",
		strings.Join(days, ", "), strings.Join(commits, ", "), strings.Join(machines, "; "))
	b.WriteString("| figure | goal |")
	for _, count := range counts {
		fmt.Fprintf(&b, " %d |", count)
	}
	b.WriteString("\n|---|---|" + strings.Repeat("---|", len(counts)) + "\n")
	for _, l := range lines() {
		goal := ""
		if l.goal > 0 {
			goal = fmt.Sprintf("%g×", l.goal)
		}
		fmt.Fprintf(&b, "| %s | %s |", l.name, goal)
		for _, count := range counts {
			fmt.Fprintf(&b, " %s |", l.cell(rows, count))
		}
		b.WriteString("\n")
	}
	for _, l := range []line{
		{name: "keepalived: from nothing", figure: fromNothing},
		{name: "keepalived: memory", figure: memory},
		{name: "keepalived: takeover, first", figure: takeover1st},
		{name: "keepalived: takeover, all", figure: takeover, minus: takeover1st},
	} {
		fmt.Fprintf(&b, "| %s | |", l.name)
		for _, count := range counts {
			fmt.Fprintf(&b, " %s |", show(l.value(rows, keepalived, count), units(l.figure)))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// cell is a value with its ratio.
func (l line) cell(rows []row, count int) string {
	value := l.value(rows, ours, count)
	text := show(value, units(l.figure))
	var other float64
	switch {
	case l.peer != "":
		// What bare frames take is one value: there is no first one to take off.
		other = line{figure: l.figure}.value(rows, l.peer, count)
	case l.baseline > 0 && l.baseline < count:
		other = l.value(rows, ours, l.baseline)
	default:
		return text
	}
	if math.IsNaN(value) || math.IsNaN(other) || other <= 0 {
		return text
	}
	return fmt.Sprintf("%s (%.1f×)", text, value/other)
}

func show(value float64, unit string) string {
	if math.IsNaN(value) {
		return ""
	}
	if math.Abs(value) >= 100 {
		return fmt.Sprintf("%.0f%s", value, unit)
	}
	return fmt.Sprintf("%.3g%s", value, unit)
}

// value is the median of the rounds; not a number if there are none.
func (l line) value(rows []row, system system, count int) float64 {
	median := func(f figure) float64 {
		var values []float64
		for _, r := range rows {
			if r.Figure == f && r.System == system && r.VirtualServers == count {
				values = append(values, r.Value)
			}
		}
		return medianOf(values)
	}
	if l.minus == "" {
		return median(l.figure)
	}
	return median(l.figure) - median(l.minus)
}

// medianOf of an even number of values is the mean of the two in the middle; of none it
// is not a number.
func medianOf(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// include adds what is not there yet.
func include[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
