package main

import (
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

type httpSamples []plan.HTTPSample

// peerOf returns the name of the path to which a path's HTTP traffic is compared.
func peerOf(path plan.Path) string {
	switch {
	case path.Server == plan.PodOf(path.Via):
		return "proxy-local"
	case path.VIP == plan.PodVIP || path.VIP == plan.ClusterVIP:
		return "proxy"
	default:
		return plan.Bare
	}
}

// cost returns the median for the announcing node, or what all nodes need beyond the direct path. It is 0 without samples.
func (s httpSamples) cost(path string, c plan.HTTPCase, announcer bool) int64 {
	var own, all, direct []int64
	for _, sample := range s {
		switch {
		case sample.Case != c:
		case sample.Path == path:
			own = append(own, sample.Announcer)
			all = append(all, sample.All)
		case sample.Path == plan.Direct().Name:
			direct = append(direct, sample.All)
		}
	}
	switch {
	case len(own) == 0:
		return 0
	case announcer:
		return harness.Median(own)
	default:
		return harness.Median(all) - harness.Median(direct)
	}
}

func (s httpSamples) table(paths []plan.Path, announcer bool) string {
	rows := []string{"| All nodes |", "|---|"}
	if announcer {
		rows[0] = "| The announcing node |"
	}
	for _, c := range plan.HTTPCases() {
		rows[0] += " " + c.String() + " |"
		rows[1] += "---|"
	}
	for _, path := range paths {
		if announcer && path.Server == plan.PodOf(path.Via) {
			continue // The path has only one node.
		}
		cells := []string{path.Title}
		for _, c := range plan.HTTPCases() {
			cost := s.cost(path.Name, c, announcer)
			cell := fmt.Sprintf("%.1f", float64(cost)/1000)
			if peer := s.cost(peerOf(path), c, announcer); peer > 0 && peerOf(path) != path.Name {
				cell += fmt.Sprintf(" (%.2f×)", float64(cost)/float64(peer))
			}
			cells = append(cells, cell)
		}
		rows = append(rows, "| "+strings.Join(cells, " | ")+" |")
	}
	return strings.Join(rows, "\n") + "\n"
}
