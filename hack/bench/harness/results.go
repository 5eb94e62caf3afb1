package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// Origin records when, from which sources and on which hardware a result was measured.
type Origin struct {
	// At is in RFC 3339 format.
	At      string `json:"at"`
	Commit  string `json:"commit"`
	Machine string `json:"machine"`
}

// Summarize returns a sentence that lists the dates, commits and hardware of results. It also reports
// whether there is more than one commit or machine.
func Summarize(origins ...Origin) (sentence string, mixed bool) {
	var dates, commits, machines []string
	for _, origin := range origins {
		date, _, _ := strings.Cut(origin.At, "T")
		dates, commits, machines = AppendNew(dates, date), AppendNew(commits, origin.Commit), AppendNew(machines, origin.Machine)
	}
	slices.Sort(dates)
	sentence = fmt.Sprintf("Measured on %s at commit %s. Hardware: %s.",
		strings.Join(dates, ", "), strings.Join(commits, ", "), strings.Join(machines, "; "))
	return sentence, len(commits) > 1 || len(machines) > 1
}

// AppendNew appends an item unless the list already contains it.
func AppendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// Median returns the median of one or more values.
func Median[T int64 | float64](values []T) T {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Commit returns the abbreviated commit of a checkout, followed by "-dirty" if tracked files have
// changed. It ignores docs/, where benchmarks write their tables.
func Commit(ctx context.Context, root string) (string, error) {
	commit, err := machine.Run(ctx, root, "git", "rev-parse", "--short=10", "HEAD")
	if err != nil {
		return "", fmt.Errorf("reading the commit: %w", err)
	}
	changes, err := machine.Run(ctx, root, "git", "status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs")
	if err != nil {
		return "", fmt.Errorf("listing uncommitted changes: %w", err)
	}
	commit = strings.TrimSpace(commit)
	if strings.TrimSpace(changes) != "" {
		commit += "-dirty"
	}
	return commit, nil
}

// ReadResults decodes a JSON file into results. A missing file is not an error.
func ReadResults(file string, results any) error {
	content, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(content, results)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading earlier results from %s (delete it to start over): %w", file, err)
	}
	return nil
}

// WriteResults replaces a JSON file atomically.
func WriteResults(file string, results any) error {
	content, err := json.MarshalIndent(results, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the results: %w", err)
	}
	return WriteFile(file, append(content, '\n'))
}

// WriteFile replaces a file atomically, and creates its directory if necessary.
func WriteFile(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file+".tmp", content, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".tmp", file)
}
