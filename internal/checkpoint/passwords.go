package checkpoint

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// passwordsPath returns the file of the BGP passwords. Like the gossip keys, they are separate from
// the checkpoint.
func passwordsPath(dir, pool string) string { return filepath.Join(dir, pool+".passwords") }

// SavePasswords saves a pool's BGP passwords unless they are nil. It calls current under a lock, so
// that older passwords never overwrite newer ones.
func (s *Store) SavePasswords(pool string, current func() map[string][]byte) {
	s.keysMu.Lock()
	defer s.keysMu.Unlock()
	passwords := current()
	if passwords == nil {
		return
	}
	err := os.MkdirAll(s.dir, 0o700)
	if err == nil {
		err = replaceFile(passwordsPath(s.dir, pool), func(w io.Writer) error { return json.NewEncoder(w).Encode(passwords) })
	}
	if err != nil {
		s.log.Error("Failed to save the BGP passwords", "error", err)
	}
}

// LoadPasswords returns a pool's saved BGP passwords, or nil.
func (s *Store) LoadPasswords(pool string) (passwords map[string][]byte) {
	text, err := os.ReadFile(passwordsPath(s.dir, pool))
	if err == nil {
		err = json.Unmarshal(text, &passwords)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.log.Warn("Ignoring the saved BGP passwords", "error", err)
		return nil
	}
	return passwords
}
