package checkpoint

import (
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
)

// addressesFile is separate from the checkpoint. Its name and format are released.
const addressesFile = "own.addresses"

// OwnAddresses are the addresses by which peers know a director. Either may be the zero Addr.
type OwnAddresses struct {
	IPv4 netip.Addr `json:"ipv4,omitzero"`
	IPv6 netip.Addr `json:"ipv6,omitzero"`
}

// SaveAddresses saves the director's addresses. It must not be called concurrently.
func (s *Store) SaveAddresses(own OwnAddresses) {
	err := os.MkdirAll(s.dir, 0o700)
	if err == nil {
		err = replaceFile(filepath.Join(s.dir, addressesFile), func(w io.Writer) error { return json.NewEncoder(w).Encode(own) })
	}
	if err != nil {
		s.log.Error("Failed to save the director's addresses", "error", err)
	}
}

// LoadAddresses returns the saved addresses, if there are any.
func (s *Store) LoadAddresses() (own OwnAddresses) {
	text, err := os.ReadFile(filepath.Join(s.dir, addressesFile))
	if err == nil {
		err = json.Unmarshal(text, &own)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.log.Warn("Ignoring the director's saved addresses", "error", err)
	}
	return own
}
