package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
)

// stateRoot is cleared at boot, when all labs are gone too. It is short because it holds Unix
// sockets.
const stateRoot = "/run/lvs-lab"

// ErrNotUp means that the lab does not exist or is incomplete.
var ErrNotUp = errors.New("the lab is not up")

// state is the stored state of a lab, apart from its process records.
type state struct {
	Config Config `json:"config"`
	// Complete is set once everything runs.
	Complete bool `json:"complete"`
	// Cuts holds each node's partitions.
	Cuts map[string][]Cut `json:"cuts,omitempty"`
}

func locks() cache.Dir { return cache.Dir(stateRoot) }

func stateDir(lab string) string { return filepath.Join(stateRoot, lab) }

// path returns the path of a file in the lab's state directory.
func (l *Lab) path(elements ...string) string {
	return filepath.Join(append([]string{l.dir}, elements...)...)
}

func (l *Lab) stateFile() string { return l.path("state.json") }

func readState(lab string) (state, error) {
	content, err := os.ReadFile(filepath.Join(stateDir(lab), "state.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return state{}, ErrNotUp
	}
	if err != nil {
		return state{}, fmt.Errorf("reading the lab's state: %w", err)
	}
	var s state
	if err := json.Unmarshal(content, &s); err != nil {
		return state{}, fmt.Errorf("reading the lab's state: %w", err)
	}
	return s, nil
}

func (l *Lab) writeState(s state) error {
	content, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("writing the lab's state: %w", err)
	}
	return writeFile(l.stateFile(), content)
}

// draftExtension marks a file that is being written.
const draftExtension = ".draft"

// writeFile replaces a file atomically.
func writeFile(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	draft := file + draftExtension
	if err := os.WriteFile(draft, content, 0o600); err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	if err := os.Rename(draft, file); err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	return nil
}
