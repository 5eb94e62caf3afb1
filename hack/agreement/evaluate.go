// Package agreement checks that three views of the active director agree: the Lease, the DIRECTOR
// column of a VirtualServer, and the ACTIVE column of the Directors. Start samples them, and
// Evaluate compares the samples.
package agreement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Grace is the default time for which the views may differ after a role change.
const Grace = 3 * time.Second

// Sample holds the three views at one time.
type Sample struct {
	// Began and Ended bound the reads. The Lease is read last, because the statuses follow it.
	Began, Ended time.Time
	// Holder is the holder of the Lease, or "".
	Holder string
	// Listed holds the directors that the VirtualServer names.
	Listed []string
	// Active holds the Directors that are alive and report being active.
	Active []string
}

// agrees reports whether all views name the same single director.
func (s Sample) agrees() bool {
	only := []string{s.Holder}
	return s.Holder != "" && slices.Equal(s.Listed, only) && slices.Equal(s.Active, only)
}

// Disagreement is a sample whose views differ after the grace period.
type Disagreement struct {
	At time.Time `json:"at"`
	// SinceChangeMs is the time since the Lease was last seen to change its holder.
	SinceChangeMs int64    `json:"sinceChangeMs"`
	Holder        string   `json:"holder"`
	Director      []string `json:"director"`
	Active        []string `json:"active"`
}

// Report is the result of Evaluate.
type Report struct {
	Samples int `json:"samples"`
	// GraceMs is the grace period that was applied.
	GraceMs int64 `json:"graceMs"`
	// Evaluated counts the samples taken after the grace period.
	Evaluated int `json:"judged"`
	// Missed counts the samples that failed because the API server did not answer.
	Missed        int            `json:"missed"`
	Disagreements []Disagreement `json:"disagreements"`
}

// Evaluate checks samples, which must be in time order. The views may differ for the grace period
// after each change of the Lease's holder. The first sample counts as a change, because the earlier
// state is unknown.
func Evaluate(samples []Sample, grace time.Duration) Report {
	report := Report{Samples: len(samples), GraceMs: grace.Milliseconds(), Disagreements: []Disagreement{}}
	var changed time.Time
	for i, sample := range samples {
		if i == 0 || sample.Holder != samples[i-1].Holder {
			changed = sample.Ended
		}
		since := sample.Began.Sub(changed)
		if since <= grace {
			continue
		}
		report.Evaluated++
		if !sample.agrees() {
			report.Disagreements = append(report.Disagreements, Disagreement{
				At: sample.Began, SinceChangeMs: since.Milliseconds(),
				Holder: sample.Holder, Director: sample.Listed, Active: sample.Active,
			})
		}
	}
	return report
}

// Err returns an error if there is a disagreement, or if no sample was evaluated.
func (r Report) Err() error {
	if len(r.Disagreements) > 0 {
		d := r.Disagreements[0]
		return fmt.Errorf("%d of %d samples disagree; at %s, %d ms after the last role change, the Lease holder was %q, DIRECTOR %q and ACTIVE %q",
			len(r.Disagreements), r.Evaluated, d.At.Format(time.TimeOnly), d.SinceChangeMs, d.Holder, strings.Join(d.Director, ","), strings.Join(d.Active, ","))
	}
	if r.Evaluated == 0 {
		return errors.New("no sample was taken after the grace period")
	}
	return nil
}

// String formats the report as one line.
func (r Report) String() string {
	return fmt.Sprintf("Lease, DIRECTOR and ACTIVE: %d samples, %d of them more than %d ms after a role change, %d disagreements, %d missed",
		r.Samples, r.Evaluated, r.GraceMs, len(r.Disagreements), r.Missed)
}
