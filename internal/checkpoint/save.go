package checkpoint

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/platform/atomicfile"
)

// saver writes successive checkpoints to one path, which no other process may write; see Acquire.
// It copies unchanged keys from the previous file, because encoding thousands takes seconds and
// caching their text takes memory.
type saver struct {
	path  string
	spans spans
}

// spans locates the text of each key in a file, by Source.Serial.
type spans map[uint64]span

type span struct {
	at     int64
	length int
	// sum detects changes to the file by other programs.
	sum uint32
}

func (s *saver) save(c Checkpoint) error {
	if err := s.replace(c); err != nil {
		return fmt.Errorf("saving checkpoint %s: %w", s.path, err)
	}
	return nil
}

func (s *saver) replace(c Checkpoint) error {
	if err := c.validate(); err != nil {
		return err
	}
	var e encoder
	if old, err := os.Open(s.path); err == nil {
		defer old.Close() //nolint:errcheck // The file is only read.
		e.old, e.before = old, s.spans
	}
	if err := replaceFile(s.path, func(w io.Writer) error { return e.encode(w, c) }); err != nil {
		return err
	}
	s.spans = e.now
	return nil
}

// encoder writes one file. The zero value has no previous file to copy from.
type encoder struct {
	old         io.ReaderAt
	before, now spans
	buffer      []byte
}

// encode streams a checkpoint as JSON, one key at a time, to bound memory. It fails on a key that
// Load would reject, so that a usable file is never replaced by an unusable one.
func (e *encoder) encode(w io.Writer, c Checkpoint) error {
	before := file{Version: Version, Checkpoint: c}
	after := trailer{Groups: c.Groups, Peers: c.Peers}
	before.Keys = nil
	before.Groups = nil
	before.Peers = nil
	begin, err := json.Marshal(before)
	if err != nil {
		return err
	}
	end, err := json.Marshal(after)
	if err != nil {
		return err
	}
	text, written := bytes.TrimSuffix(begin, []byte("}")), 0
	seen := make(distinct, len(e.before))
	e.now = make(spans, len(e.before))
	for source := range c.sources() {
		if err := seen.add(source.Key); err != nil {
			return err
		}
		encoded, sum, err := e.textOf(source)
		if err != nil {
			return fmt.Errorf("key %s: %w", source.Key, err)
		}
		text = append(text, ',')
		if len(seen) == 1 {
			text = append(text, `"keys":[`...)
		}
		e.now[source.Serial] = span{int64(written + len(text)), len(encoded), sum}
		text = append(text, encoded...)
		if _, err := w.Write(text); err != nil {
			return err
		}
		text, written = text[:0], written+len(text)
	}
	if len(seen) > 0 {
		text = append(text, ']')
	}
	end = end[1:]
	if len(end) > 1 {
		text = append(text, ',')
	}
	_, err = w.Write(append(append(text, end...), '\n'))
	return err
}

// textOf returns the JSON text of a key and its checksum. The text is valid until the next call.
func (e *encoder) textOf(source Source) ([]byte, uint32, error) {
	if old, ok := e.before[source.Serial]; ok && source.Serial != 0 {
		e.buffer = slices.Grow(e.buffer[:0], old.length)[:old.length]
		if _, err := e.old.ReadAt(e.buffer, old.at); err == nil && crc32.ChecksumIEEE(e.buffer) == old.sum {
			return e.buffer, old.sum, nil
		}
	}
	key := source.Make()
	if err := key.validate(); err != nil {
		return nil, 0, err
	}
	text, err := json.Marshal(&key)
	return text, crc32.ChecksumIEEE(text), err
}

// sources yields the keys to save.
func (c Checkpoint) sources() iter.Seq[Source] {
	if c.EachKey != nil {
		return c.EachKey
	}
	return func(yield func(Source) bool) {
		for i := range c.Keys {
			if !yield(Source{Key: c.Keys[i].Key, Make: func() Key { return c.Keys[i] }}) {
				return
			}
		}
	}
}

// trailer holds the fields that follow the keys in the file.
type trailer struct {
	Groups []Group      `json:"groups,omitempty"`
	Peers  []peers.Peer `json:"peers,omitempty"`
}

// replaceFile atomically replaces path with a file that only its owner can read.
func replaceFile(path string, fill func(io.Writer) error) error {
	return atomicfile.Stream(path, 0o600, func(w io.Writer) error {
		buffered := bufio.NewWriterSize(w, 64<<10)
		if err := fill(buffered); err != nil {
			return err
		}
		return buffered.Flush()
	})
}
