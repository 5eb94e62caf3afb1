package lifecycle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Report summarizes the evaluation of connections.
type Report struct {
	Outcomes map[Outcome]int
	// Violations has a line for all connections of a kind and a VIP that share a problem.
	Violations []string
}

// Report evaluates connections after their last use.
func (all Endings) Report(connections []Connection) Report {
	type group struct {
		kind Kind
		vip  string
	}
	type finding struct {
		group
		problem string
	}
	report := Report{Outcomes: map[Outcome]int{}}
	sizes, findings := map[group]int{}, map[finding][]Connection{}
	for _, c := range connections {
		outcome, problem := all.Evaluate(c)
		report.Outcomes[outcome]++
		sizes[group{c.Kind, c.VIP}]++
		if outcome == Violated {
			key := finding{group{c.Kind, c.VIP}, problem}
			findings[key] = append(findings[key], c)
		}
	}
	for key, found := range findings {
		report.Violations = append(report.Violations, fmt.Sprintf("%s to %s (%s) %s: %d of %d, such as %s",
			key.kind, found[0].Service, key.vip, key.problem, len(found), sizes[key.group], all.timeline(found[0])))
	}
	slices.Sort(report.Violations)
	return report
}

// Confirmed counts the connections that had to survive or to end, and did.
func (r Report) Confirmed() int { return r.Outcomes[Survived] + r.Outcomes[Ended] }

// String lists the number of each outcome.
func (r Report) String() string {
	var counts []string
	for _, outcome := range slices.Sorted(maps.Keys(r.Outcomes)) {
		counts = append(counts, fmt.Sprint(r.Outcomes[outcome], " ", outcome))
	}
	return strings.Join(counts, ", ")
}

func (all Endings) timeline(c Connection) string {
	text := fmt.Sprintf("from %s to %s, opened at %.1f s", c.Client, c.Server, c.Opened.Seconds())
	for _, e := range all.of(c) {
		if i := slices.IndexFunc(c.Packets, e.forbids); i > 0 {
			text += fmt.Sprintf(", packets around the bound at %.1f and %.1f s", c.Packets[i-1].Seconds(), c.Packets[i].Seconds())
		}
	}
	if len(c.Packets) > 0 {
		text += fmt.Sprintf(", last packet at %.1f s", c.Packets[len(c.Packets)-1].Seconds())
	}
	if use, failed := c.firstFailure(); failed {
		text += fmt.Sprintf(", failed at %.1f s", use.Began.Seconds())
	}
	return text
}
