package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

// saveInterval is the minimum time between two writes of the checkpoint.
const saveInterval = 200 * time.Millisecond

// Store manages the checkpoint and the gossip keys in a state directory. It logs failures instead
// of returning them, because a director works without either file while the API server responds.
type Store struct {
	// dir is a subdirectory, since other programs use the state directory too.
	dir    string
	log    *slog.Logger
	writer atomic.Pointer[Writer]
	// keysMu serializes SaveKeys and SavePasswords.
	keysMu sync.Mutex
}

// NewStore returns the Store of a state directory.
func NewStore(stateDir string, log *slog.Logger) *Store {
	return &Store{dir: filepath.Join(stateDir, "pools"), log: log}
}

// Open saves the result of snapshot as a pool's checkpoint after each call of Changed, until Close.
func (s *Store) Open(pool string, snapshot func() Checkpoint) {
	onError := func(err error) { s.log.Error("Failed to write the checkpoint", "error", err) }
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		onError(err)
	}
	s.writer.Store(NewWriter(Path(s.dir, pool), saveInterval, snapshot, onError))
}

// Changed schedules a write. It never blocks.
func (s *Store) Changed() {
	if w := s.writer.Load(); w != nil {
		w.Changed()
	}
}

// Close writes pending changes, so the caller must hold no lock that the snapshot needs.
func (s *Store) Close() {
	if w := s.writer.Swap(nil); w != nil {
		if err := w.Close(); err != nil {
			s.log.Error("Failed to write the final checkpoint", "error", err)
		}
	}
}

// Remove closes the Store and deletes the checkpoints and keys of all pools.
func (s *Store) Remove() error {
	s.Close()
	if err := os.RemoveAll(s.dir); err != nil {
		return fmt.Errorf("removing checkpoints: %w", err)
	}
	return nil
}

// Load returns the newest usable checkpoint of any pool, or nil.
func (s *Store) Load() *Checkpoint {
	paths, _ := filepath.Glob(filepath.Join(s.dir, "*.json"))
	slices.SortFunc(paths, func(a, b string) int { return modTime(b).Compare(modTime(a)) })
	for _, path := range paths {
		c, err := Load(path)
		if err == nil && c.Pool != "" {
			return &c
		}
		s.log.Warn("Ignoring a checkpoint", "path", path, "error", err)
	}
	return nil
}

func modTime(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// SaveKeys saves a pool's gossip keys unless they are nil. It calls current under a lock, so that
// older keys never overwrite newer ones.
func (s *Store) SaveKeys(pool string, current func() [][]byte) {
	s.keysMu.Lock()
	defer s.keysMu.Unlock()
	keys := current()
	if keys == nil {
		return
	}
	err := os.MkdirAll(s.dir, 0o700)
	if err == nil {
		err = saveKeys(keysPath(s.dir, pool), keys)
	}
	if err != nil {
		s.log.Error("Failed to save the gossip keys", "error", err)
	}
}

// LoadKeys returns a pool's saved gossip keys, or nil.
func (s *Store) LoadKeys(pool string) [][]byte {
	keys, err := loadKeys(keysPath(s.dir, pool))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.log.Warn("Ignoring the saved gossip keys", "error", err)
	}
	return keys
}

// keysPath returns the file of the gossip keys. They are separate from the checkpoint so that it
// can be inspected and shared.
func keysPath(dir, pool string) string { return filepath.Join(dir, pool+".keys") }

func saveKeys(path string, keys [][]byte) error {
	return replaceFile(path, func(w io.Writer) error { _, err := w.Write(keylist.Format(keys)); return err })
}

// loadKeys returns an error that wraps os.ErrNotExist or ErrCorrupt where those apply.
func loadKeys(path string) ([][]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	keys, err := keylist.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w: %w", path, ErrCorrupt, err)
	}
	return keys, nil
}
