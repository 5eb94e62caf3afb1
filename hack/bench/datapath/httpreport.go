package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

type httpSamples []plan.HTTPSample

func hasOneNode(path plan.Path) bool { return path.Server == plan.PodOf(path.Via) }

// peerOf returns the name of the path to which a path's HTTP traffic is compared.
func peerOf(path plan.Path) string {
	switch {
	case hasOneNode(path):
		return "proxy-local"
	case strings.HasPrefix(path.Server, plan.PodOf(network.Host{})):
		return "proxy"
	case path.InCluster:
		return "cluster-keepalived"
	default:
		return plan.Bare
	}
}

// account selects the hosts whose instructions a table shows.
type account func(plan.HTTPSample) int64

func allNodes(sample plan.HTTPSample) int64 { return sample.All }

func announcingNode(sample plan.HTTPSample) int64 { return sample.Announcer }

// cost returns the median, or 0 without samples.
func (s httpSamples) cost(path string, c plan.HTTPCase, hosts account) int64 {
	var costs []int64
	for _, sample := range s {
		if sample.Path == path && sample.Case == c {
			costs = append(costs, hosts(sample))
		}
	}
	if len(costs) == 0 {
		return 0
	}
	return harness.Median(costs)
}

func (s httpSamples) tables(paths []plan.Path) string {
	withDirect := append([]plan.Path{plan.Direct()}, paths...)
	forwarded := slices.DeleteFunc(slices.Clone(paths), hasOneNode)
	return s.table("All nodes, with nginx", withDirect, allNodes) + "\n" + s.table("The announcing node alone", forwarded, announcingNode)
}

func (s httpSamples) table(title string, paths []plan.Path, hosts account) string {
	rows := []string{"| " + title + " |", "|---|"}
	for _, c := range plan.HTTPCases() {
		rows[0] += " " + c.String() + " |"
		rows[1] += "---|"
	}
	for _, path := range paths {
		cells := []string{path.Title}
		for _, c := range plan.HTTPCases() {
			cost := s.cost(path.Name, c, hosts)
			cell := fmt.Sprintf("%.1f", float64(cost)/1000)
			if peer := s.cost(peerOf(path), c, hosts); peer > 0 && peerOf(path) != path.Name {
				cell += fmt.Sprintf(" (%.2f×)", float64(cost)/float64(peer))
			}
			cells = append(cells, cell)
		}
		rows = append(rows, "| "+strings.Join(cells, " | ")+" |")
	}
	return strings.Join(rows, "\n") + "\n"
}
