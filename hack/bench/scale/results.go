package main

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

// figure is a measured quantity.
type figure string

// The figures. A name such as "memory-peak" is measured together with the figure that its prefix
// names.
const (
	fromNothing   figure = "from-nothing"
	memory        figure = "memory"
	memoryPeak    figure = "memory-peak"
	idle          figure = "rest"
	idleRequests  figure = "rest-requests"
	oneChange     figure = "one-change"
	restart       figure = "restart"
	restartWrites figure = "restart-writes"
	statuses      figure = "statuses"
)

// figures returns the values of --figure.
func figures() []figure {
	return []figure{fromNothing, idle, memory, oneChange, restart, statuses}
}

// system is lvs-operator or a baseline.
type system string

// The systems. bare is a loop that sends the same requests as a director.
const (
	ours       system = "ours"
	ipvsadm    system = "ipvsadm"
	keepalived system = "keepalived"
	bare       system = "bare"
)

// systems returns the values of --system.
func systems() []system { return []system{ours, ipvsadm, keepalived, bare} }

// row is an entry of the result file.
type row struct {
	VirtualServers int     `json:"virtualServers"`
	Figure         figure  `json:"figure"`
	System         system  `json:"system"`
	Value          float64 `json:"value"`
	Unit           string  `json:"unit"`
	Round          int     `json:"round"`
	harness.Origin
}

// results is the result file. It is written after each value, so an interruption loses only the
// current one.
type results struct {
	file string
	rows []row
}

// openResults loads the results of earlier runs, unless fresh is set. If file is empty, results are
// not saved.
func openResults(file string, fresh bool) (*results, error) {
	r := &results{file: file}
	if file == "" || fresh {
		return r, nil
	}
	err := harness.ReadResults(file, &r.rows)
	return r, err
}

func (r *results) has(count, round int, figure figure, system system) bool {
	return slices.ContainsFunc(r.rows, func(stored row) bool {
		return stored.VirtualServers == count && stored.Round == round && stored.Figure == figure && stored.System == system
	})
}

// add stores a row, unless the round already has that value.
func (r *results) add(result row) error {
	if r.has(result.VirtualServers, result.Round, result.Figure, result.System) {
		return nil
	}
	r.rows = append(r.rows, result)
	if r.file == "" {
		return nil
	}
	return harness.WriteResults(r.file, r.rows)
}
