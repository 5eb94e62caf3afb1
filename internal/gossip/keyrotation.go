package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

// keyRotation switches keys in steps, so that directors which get them at different times can
// always decrypt each other's messages. New keys decrypt at once. After one grace period the first
// of them encrypts, and after another the old keys are dropped.
type keyRotation struct {
	target [][]byte
	// oldPrimary and oldSecondary are the keys that were in use at since.
	oldPrimary   []byte
	oldSecondary [][]byte
	since        time.Time
}

// newKeyRotation uses the initial keys without a grace period.
func newKeyRotation(list [][]byte) keyRotation { return keyRotation{target: list} }

// set starts a rotation to new keys.
func (r *keyRotation) set(list [][]byte, now time.Time, grace time.Duration) {
	if keylist.Equal(list, r.target) {
		return
	}
	before := r.at(now, grace)
	*r = keyRotation{target: list, oldPrimary: before[0], oldSecondary: before[1:], since: now}
}

// at returns the keys in effect, the encryption key first.
func (r *keyRotation) at(now time.Time, grace time.Duration) [][]byte {
	var list [][]byte
	add := func(more ...[]byte) {
		for _, key := range more {
			if !slices.ContainsFunc(list, func(k []byte) bool { return bytes.Equal(k, key) }) {
				list = append(list, key)
			}
		}
	}
	switch passed := now.Sub(r.since); {
	case r.oldPrimary == nil || passed >= 2*grace:
		return r.target
	case passed < grace:
		add(r.oldPrimary)
		add(r.target...)
	default:
		add(r.target...)
		add(r.oldPrimary)
	}
	add(r.oldSecondary...)
	return list
}

var errNoKeys = errors.New("no keys")

// checkKeys accepts only a non-empty list of AES-256 keys.
func checkKeys(list [][]byte) error {
	if len(list) == 0 {
		return errNoKeys
	}
	for i, key := range list {
		if len(key) != keylist.KeySize {
			return fmt.Errorf("key %d has %d bytes, want %d", i+1, len(key), keylist.KeySize)
		}
	}
	return nil
}

// installKeys sets the keys of a keyring that may be in use. RemoveKey shifts keys within a slice
// that other goroutines may be reading, so only the last key is ever removed. UseKey, which
// allocates a new slice, first moves the keys to keep to the front.
func installKeys(keyring *memberlist.Keyring, list [][]byte) error {
	for _, key := range list {
		if err := keyring.AddKey(key); err != nil {
			return fmt.Errorf("adding a key: %w", err)
		}
	}
	if hasKeys(keyring, list) {
		return nil
	}
	for _, key := range slices.Backward(list) {
		if err := keyring.UseKey(key); err != nil {
			return fmt.Errorf("using a key: %w", err)
		}
	}
	for all := keyring.GetKeys(); len(all) > len(list); all = keyring.GetKeys() {
		if err := keyring.RemoveKey(all[len(all)-1]); err != nil {
			return fmt.Errorf("removing a key: %w", err)
		}
	}
	return nil
}

func hasKeys(keyring *memberlist.Keyring, list [][]byte) bool {
	return keylist.Equal(keyring.GetKeys(), list)
}
