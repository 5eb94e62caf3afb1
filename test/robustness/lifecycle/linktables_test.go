//go:build rig

package lifecycle

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

// linkSection encloses the tables in the output, where hack/bench/links finds them.
var linkSection = harness.BenchmarkSection("links", "bench-links")

// linkResult has the measurements of one cluster.
type linkResult struct {
	nodes int
	// goodput is in Mbit/s, and is indexed by path and workload.
	goodput map[[2]string]float64
	// busy is the highest use of the CPU in any measurement, in percent.
	busy float64
	// counts are the sums over all measurements, by counter.
	counts map[string]float64
}

func linkTables(results []linkResult) string {
	text := fmt.Sprintf("Each link carries %d Mbit/s in each direction, and queues %s. Values are Mbit/s of payload, and multiples of one link.\n",
		linkMbits, *linkQueue)
	counts := [][]string{{"During all measurements"}}
	for _, counter := range slices.Concat(disturbances, []string{"Gossip messages lost", "Highest use of the CPU"}) {
		counts = append(counts, []string{counter})
	}
	for _, r := range results {
		text += markdownTable(r.goodputRows())
		for i, cell := range r.countsColumn() {
			counts[i] = append(counts[i], cell)
		}
	}
	return text + markdownTable(counts)
}

func (r linkResult) goodputRows() [][]string {
	rows := [][]string{{fmt.Sprintf("%d nodes, %d connections", r.nodes, r.nodes*connectionsPerNode)}}
	for _, workload := range linkWorkloads {
		rows[0] = append(rows[0], workload.name)
	}
	for _, path := range linkPaths {
		row := []string{path}
		for _, workload := range linkWorkloads {
			mbits := r.goodput[[2]string{path, workload.name}]
			row = append(row, fmt.Sprintf("%.1f (%.2f×)", mbits, mbits/r.goodput[[2]string{oneLink, workload.name}]))
		}
		rows = append(rows, row)
	}
	return rows
}

func (r linkResult) countsColumn() []string {
	column := []string{fmt.Sprint(r.nodes, " nodes")}
	for _, counter := range disturbances {
		column = append(column, fmt.Sprint(r.counts[counter]))
	}
	sent := r.counts[gossipSent]
	return append(column, fmt.Sprintf("%.0f of %.0f", sent-r.counts[gossipReceived], sent), fmt.Sprintf("%.0f%%", r.busy))
}

// markdownTable begins with an empty line. The first row is the header.
func markdownTable(rows [][]string) string {
	text := "\n"
	for i, row := range rows {
		text += "| " + strings.Join(row, " | ") + " |\n"
		if i == 0 {
			text += "|" + strings.Repeat("---|", len(row)) + "\n"
		}
	}
	return text
}
