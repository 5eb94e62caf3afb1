// Package keylist parses and formats the list of gossip encryption keys. The first key encrypts and
// all decrypt, which allows rotation without downtime. Start with [Parse].
package keylist

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// KeySize is the size of an AES-256 key in bytes.
const KeySize = 32

// Max is the maximum number of keys in a list.
const Max = 8

// ErrNone means that the list is empty.
var ErrNone = errors.New("no keys")

// NewKey returns a random key.
func NewKey() []byte {
	key := make([]byte, KeySize)
	// Read never returns an error.
	_, _ = rand.Read(key)
	return key
}

// Parse reads one base64 key per line, newest first, and ignores blank lines. An error names the
// invalid line but never quotes it.
func Parse(text []byte) ([][]byte, error) {
	var list [][]byte
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		key, err := base64.StdEncoding.Strict().DecodeString(line)
		switch {
		case err != nil:
			return nil, fmt.Errorf("line %d is not valid base64", number)
		case len(key) != KeySize:
			return nil, fmt.Errorf("the key on line %d has %d bytes, want %d", number, len(key), KeySize)
		case slices.ContainsFunc(list, func(k []byte) bool { return string(k) == string(key) }):
			return nil, fmt.Errorf("the key on line %d is a duplicate", number)
		case len(list) == Max:
			return nil, fmt.Errorf("more than %d keys", Max)
		}
		list = append(list, key)
	}
	if len(list) == 0 {
		return nil, ErrNone
	}
	return list, nil
}

// Format is the inverse of Parse.
func Format(list [][]byte) []byte {
	var text []byte
	for _, key := range list {
		text = base64.StdEncoding.AppendEncode(text, key)
		text = append(text, '\n')
	}
	return text
}

// Equal reports whether two lists have the same keys in the same order.
func Equal(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }
