package preflight

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// warningShare is the part of a limit above which a check warns.
	warningShare = 0.8
	// defaultNeighbors is Linux's default of gc_thresh3.
	defaultNeighbors = 1024
)

// fullest tracks the usage that is nearest to its limit.
type fullest struct {
	telemetry.Usage

	node, family string
}

func (f *fullest) share() float64 { return float64(f.Used) / float64(max(f.Limit, 1)) }

func (f *fullest) consider(other fullest) {
	if other.Limit > 0 && other.share() > f.share() {
		*f = other
	}
}

// capacity checks the limits that a director reaches first as its cluster grows.
func capacity(directors map[cluster.Reporter]telemetry.Capacity, nodes int) (results []Result) {
	var memory, neighbors fullest
	byNode := func(a, b cluster.Reporter) int { return strings.Compare(a.Node, b.Node) }
	for _, director := range slices.SortedFunc(maps.Keys(directors), byNode) {
		memory.consider(fullest{Usage: directors[director].Memory, node: director.Node})
		for _, family := range []string{"ipv4", "ipv6"} {
			table := directors[director].Neighbors[family]
			// A new Service can put a pod on every node.
			table.Used = max(table.Used, int64(nodes))
			neighbors.consider(fullest{table, director.Node, family})
		}
	}
	if memory.Limit > 0 {
		results = append(results, memoryResult(memory))
	}
	if neighbors.Limit > 0 {
		results = append(results, neighborsResult(neighbors))
	} else if float64(nodes) > warningShare*defaultNeighbors {
		assumed := telemetry.Usage{Used: int64(nodes), Limit: defaultNeighbors}
		results = append(results, neighborsResult(fullest{assumed, "a director with Linux's defaults", "ipv4"}))
	}
	return results
}

func memoryResult(f fullest) Result {
	result := Result{Name: "director memory", Status: OK}
	result.Message = fmt.Sprintf("%s has used up to %d of %d MiB", f.node, f.Used>>20, f.Limit>>20)
	if f.share() > warningShare {
		result.Status = Warning
		result.Message += fmt.Sprintf("; set the director's resources.limits.memory to %dMi, or all directors may be killed together",
			2*f.Limit>>20)
	}
	return result
}

func neighborsResult(f fullest) Result {
	result := Result{Name: "neighbor table", Status: OK, Message: fmt.Sprintf("%s needs up to %d of %d entries", f.node, f.Used, f.Limit)}
	if f.share() > warningShare {
		result.Status = Warning
		result.Message += fmt.Sprintf("; set the sysctl net.%s.neigh.default.gc_thresh3 to %d on each director, or nodes become unreachable",
			f.family, 4<<bits.Len64(uint64(f.Used)))
	}
	return result
}
