package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

// samples are all rounds with one number of VIPs.
type samples []plan.Sample

func (s samples) median(path string, workload plan.Workload, f plan.Family) (instructions int64, found bool) {
	var values []int64
	for _, sample := range s {
		if sample.Path == path && sample.Workload == workload && sample.Family == f {
			values = append(values, sample.Instructions)
		}
	}
	if len(values) == 0 {
		return 0, false
	}
	return harness.Median(values), true
}

// cell returns what a path adds to the direct path in each family, and the ratio to its baseline.
func (s samples) cell(path string, workload plan.Workload) string {
	var families []string
	for _, f := range plan.Families() {
		total, found := s.median(path, workload, f)
		if !found {
			return "not supported"
		}
		direct, _ := s.median(plan.Direct().Name, workload, f)
		bare, _ := s.median(plan.BaselineOf(path), workload, f)
		text := strconv.FormatInt(total-direct, 10)
		// Foreign traffic is not forwarded, so its baseline is close to zero.
		if path != plan.BaselineOf(path) && workload != plan.Foreign {
			text += fmt.Sprintf(" (%.2f×)", float64(total-direct)/float64(bare-direct))
		}
		families = append(families, text)
	}
	return strings.Join(families, " / ")
}

func (s samples) table(vips int, paths []plan.Path) string {
	return s.tableOf(countVIPs(vips), plan.Workloads(), paths)
}

func (s samples) tableOf(title string, workloads []plan.Workload, paths []plan.Path) string {
	var text strings.Builder
	fmt.Fprintf(&text, "| %s; IPv4 / IPv6 | %s |\n%s|\n",
		title, strings.Join(harness.Names(workloads), " | "), strings.Repeat("|---", 1+len(workloads)))
	for _, path := range paths {
		fmt.Fprintf(&text, "| %s |", path.Title)
		for _, workload := range workloads {
			fmt.Fprintf(&text, " %s |", s.cell(path.Name, workload))
		}
		text.WriteString("\n")
	}
	return text.String()
}

// worstCaseTable compares each path that has the flow cache with the same path without it.
func (s samples) worstCaseTable(paths []plan.Path) string {
	var text strings.Builder
	workloads := plan.WorstCases()
	fmt.Fprintf(&text, "| Worst cases; IPv4; ratio to the default path | %s |\n", strings.Join(harness.Names(workloads), " | "))
	fmt.Fprintf(&text, "%s|\n", strings.Repeat("|---", 1+len(workloads)))
	for _, path := range withWorstCases(paths) {
		fmt.Fprintf(&text, "| %s |", path.Title)
		for _, workload := range workloads {
			total, _ := s.median(path.Name, workload, plan.IPv4)
			direct, _ := s.median(plan.Direct().Name, workload, plan.IPv4)
			fmt.Fprintf(&text, " %d", total-direct)
			if uncached, found := s.median(strings.TrimSuffix(path.Name, "-cache"), workload, plan.IPv4); found && path.Cached {
				fmt.Fprintf(&text, " (%.2f×)", float64(total-direct)/float64(uncached-direct))
			}
			text.WriteString(" |")
		}
		text.WriteString("\n")
	}
	return text.String()
}

func countVIPs(n int) string {
	if n == 1 {
		return "1 VIP"
	}
	return fmt.Sprintf("%d VIPs", n)
}
