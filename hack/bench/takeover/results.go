package main

import (
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

// round identifies one measurement.
type round struct {
	System plan.System `json:"system"`
	// Variant is the scheduler of lvs-operator, such as "mh-port". It is empty for keepalived, which
	// always uses wrr.
	Variant string     `json:"variant,omitempty"`
	Event   plan.Event `json:"event"`
	Round   int        `json:"round"`
}

// name returns the system followed by its variant, if it has one.
func (r round) name(separator string) string {
	if r.Variant == "" {
		return string(r.System)
	}
	return string(r.System) + separator + r.Variant
}

func (r round) String() string { return fmt.Sprintf("%s, %s, round %d", r.name(" "), r.Event, r.Round) }

// injected returns the event to inject. keepalived does not use the API server, so it skips the API
// outage.
func (r round) injected() plan.Event {
	if r.Event == plan.APIOutageCrash && r.System != plan.Ours {
		return plan.NodeCrash
	}
	return r.Event
}

// row is an entry of the result file.
type row struct {
	round
	plan.Result
	// Error is the reason why the round could not be measured. If it is set, the numbers are meaningless.
	Error string `json:"error,omitempty"`
	harness.Origin
}

// results is the result file. It is written after each round, so an interruption loses only the
// current round.
type results struct {
	file string
	rows []row
}

// openResults loads the results of earlier runs, unless fresh is set.
func openResults(file string, fresh bool) (*results, error) {
	r := &results{file: file}
	if fresh {
		return r, nil
	}
	err := harness.ReadResults(file, &r.rows)
	return r, err
}

// comparableWith reports whether all measured rounds have the commit and the machine of an origin.
func (r *results) comparableWith(origin harness.Origin) bool {
	return !slices.ContainsFunc(r.rows, func(stored row) bool {
		_, mixed := harness.Summarize(stored.Origin, origin)
		return mixed && stored.Error == ""
	})
}

// has reports whether a round has a row. If again is set, rows with an error do not count.
func (r *results) has(target round, again bool) bool {
	return slices.ContainsFunc(r.rows, func(stored row) bool {
		return stored.round == target && (stored.Error == "" || !again)
	})
}

// add stores a row, replacing any earlier row of the same round.
func (r *results) add(result row) error {
	r.rows = append(slices.DeleteFunc(r.rows, func(stored row) bool { return stored.round == result.round }), result)
	return harness.WriteResults(r.file, r.rows)
}

// schedule returns all rounds in the order in which they run. Systems alternate, so that changes in
// the load of this machine affect them equally.
func schedule(o options) []round {
	var all []round
	for number := range o.rounds {
		for _, event := range o.events {
			for _, system := range o.systems {
				for _, variant := range variants(o, event, system, number) {
					all = append(all, round{System: system, Variant: variant, Event: event, Round: number + 1})
				}
			}
		}
	}
	return all
}

// variants returns the variants with which a system runs an event, or nil if it skips the event.
func variants(o options, event plan.Event, system plan.System, number int) []string {
	switch {
	case event == plan.SteadyLoad && (number > 0 || system != plan.Ours):
		return nil
	case event.Backend() && system != plan.Ours && system != plan.KeepalivedClassic:
		return nil // All configurations of keepalived have the same health check.
	case system != plan.Ours:
		return []string{""}
	case event.Backend():
		// The scheduler does not affect how fast a failed real server is removed.
		return o.schedulers[:1]
	default:
		return o.schedulers
	}
}
