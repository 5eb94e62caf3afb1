package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

// line is a row of the table.
type line struct {
	name   string
	figure figure
	// The value is divided by that of baselineSystem at the same count, or by that of lvs-operator with
	// baselineCount virtual servers.
	baselineSystem system
	baselineCount  int
}

func lines() []line {
	return []line{
		{name: "from nothing", figure: fromNothing, baselineSystem: ipvsadm},
		{name: "one change", figure: oneChange, baselineCount: 10},
		{name: "restart, requests lost", figure: restart},
		{name: "restart, entries written", figure: restartWrites},
		{name: "statuses", figure: statuses, baselineSystem: bare},
		{name: "memory", figure: memory},
		{name: "memory, peak", figure: memoryPeak},
		{name: "requests", figure: idleRequests, baselineCount: 500},
	}
}

// units returns the abbreviated unit of a figure.
func units(f figure) string {
	switch f {
	case restart, restartWrites:
		return ""
	case memory, memoryPeak:
		return " MB"
	case idleRequests:
		return "/min"
	default:
		return " s"
	}
}

// report returns the table with its origin.
func report(rows []row) string {
	var origins []harness.Origin
	var counts []int
	for _, r := range rows {
		origins, counts = append(origins, r.Origin), harness.AppendNew(counts, r.VirtualServers)
	}
	slices.Sort(counts)
	var b strings.Builder
	origin, _ := harness.Summarize(origins...)
	b.WriteString(origin + " Values are medians; × is the ratio to the baseline.\n\n")
	b.WriteString("| figure |")
	for _, count := range counts {
		fmt.Fprintf(&b, " %d |", count)
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(counts)) + "\n")
	for _, l := range lines() {
		fmt.Fprintf(&b, "| %s |", l.name)
		for _, count := range counts {
			fmt.Fprintf(&b, " %s |", l.cell(rows, count))
		}
		b.WriteString("\n")
	}
	for _, l := range []line{
		{name: "keepalived: from nothing", figure: fromNothing},
		{name: "keepalived: memory", figure: memory},
	} {
		fmt.Fprintf(&b, "| %s |", l.name)
		for _, count := range counts {
			fmt.Fprintf(&b, " %s |", format(l.value(rows, keepalived, count), units(l.figure)))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// cell formats a value and its ratio to the baseline.
func (l line) cell(rows []row, count int) string {
	value := l.value(rows, ours, count)
	text := format(value, units(l.figure))
	var baseline float64
	switch {
	case l.baselineSystem != "":
		baseline = l.value(rows, l.baselineSystem, count)
	case l.baselineCount > 0 && l.baselineCount < count:
		baseline = l.value(rows, ours, l.baselineCount)
	default:
		return text
	}
	if math.IsNaN(value) || math.IsNaN(baseline) || baseline <= 0 {
		return text
	}
	return fmt.Sprintf("%s (%.1f×)", text, value/baseline)
}

func format(value float64, unit string) string {
	if math.IsNaN(value) {
		return ""
	}
	if math.Abs(value) >= 100 {
		return fmt.Sprintf("%.0f%s", value, unit)
	}
	return fmt.Sprintf("%.3g%s", value, unit)
}

// value returns the median of all rounds, or NaN if there are none.
func (l line) value(rows []row, system system, count int) float64 {
	var values []float64
	for _, r := range rows {
		sameSeries := r.Figure == l.figure && r.System == system
		if sameSeries && r.VirtualServers == count {
			values = append(values, r.Value)
		}
	}
	return median(values)
}

// median returns NaN if there are no values.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	return harness.Median(values)
}
