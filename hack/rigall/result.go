package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

type status string

const (
	passed status = "passed"
	failed status = "failed"
	// skipped means that the scenario or one of its subtests was skipped, and that none failed.
	skipped status = "skipped"
	notRun  status = "not run"
)

// result is one finished attempt at a scenario. No attempt replaces the files of another.
type result struct {
	Scenario string `json:"scenario"`
	Status   status `json:"status"`
	// Reason is the first line of the first failure, or the reason for a skip.
	Reason      string    `json:"reason,omitempty"`
	Fingerprint string    `json:"fingerprint"`
	Commit      string    `json:"commit"`
	Began       time.Time `json:"began"`
	// Seconds is the duration in real time.
	Seconds float64 `json:"seconds"`
}

func (r result) duration() time.Duration {
	return time.Duration(r.Seconds * float64(time.Second)).Round(time.Second)
}

func (r result) file(dir, extension string) string {
	return filepath.Join(dir, r.Scenario, r.Began.UTC().Format("20060102-150405.000000")+extension)
}

func (r result) logFile(dir string) string { return r.file(dir, ".log") }

// details returns the reason and the log of an attempt that did not pass.
func (r result) details(dir string) string {
	if r.Status == passed {
		return ""
	}
	return fmt.Sprintf("%.300s (%s)", r.Reason, r.logFile(dir))
}

func (r result) save(dir string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(r.file(dir, ".json"), append(text, '\n'), 0o644)
}

// loadHistory ignores a result that a kill or a full disk has cut short, so that its scenario runs again.
func loadHistory(dir string) (history, error) {
	files, err := fs.Glob(os.DirFS(dir), "Test*/*.json")
	if err != nil {
		return nil, err
	}
	var h history
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return nil, err
		}
		var r result
		if json.Unmarshal(text, &r) == nil && slices.Contains([]status{passed, failed, skipped}, r.Status) {
			h = append(h, r)
		}
	}
	slices.SortFunc(h, func(a, b result) int { return a.Began.Compare(b.Began) })
	return h, nil
}
