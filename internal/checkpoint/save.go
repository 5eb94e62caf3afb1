package checkpoint

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"slices"
)

// Save replaces the checkpoint at path. After a crash at any moment the old one
// or the new one is there, never a part of one. Only one process may save to a
// path at a time; see Acquire.
func Save(path string, c Checkpoint) error { return (&saver{path: path}).save(c) }

// saver saves to one path again and again. It copies the text of keys that have not changed
// from the file before: to encode thousands takes seconds, and to keep their text takes memory.
type saver struct {
	path  string
	spans spans
}

// spans say where a file has the text of each key, by its Source.Serial.
type spans map[uint64]span

type span struct {
	at     int64
	length int
	// sum tells whether somebody else has changed the file.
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
		defer old.Close() //nolint:errcheck // it was only read
		e.old, e.before = old, s.spans
	}
	// The name is always the same, so that crashes leave at most one file.
	part := s.path + ".part"
	if err := write(part, func(w io.Writer) error { return e.encode(w, c) }); err != nil {
		return err
	}
	if err := os.Rename(part, s.path); err != nil {
		return err
	}
	s.spans = e.now
	return nil
}

// encoder writes one file. The zero encoder knows no file before it.
type encoder struct {
	old         io.ReaderAt
	before, now spans
	buffer      []byte
}

// encode writes a checkpoint as JSON, key by key: with thousands of them the whole text
// would take as much memory as they do. A key that Load would refuse is an error, so that the
// text never replaces a file of use.
func (e *encoder) encode(w io.Writer, c Checkpoint) error {
	before, after := file{Version: Version, Checkpoint: c}, behindKeys{Groups: c.Groups, Peers: c.Peers}
	before.Keys, before.Groups, before.Peers = nil, nil, nil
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
	if end = end[1:]; len(end) > 1 {
		text = append(text, ',')
	}
	_, err = w.Write(append(append(text, end...), '\n'))
	return err
}

// textOf returns the text of a key, which is good until the next call, with its sum.
func (e *encoder) textOf(source Source) ([]byte, uint32, error) {
	if known, there := e.before[source.Serial]; there && source.Serial != 0 {
		e.buffer = slices.Grow(e.buffer[:0], known.length)[:known.length]
		if _, err := e.old.ReadAt(e.buffer, known.at); err == nil && crc32.ChecksumIEEE(e.buffer) == known.sum {
			return e.buffer, known.sum, nil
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

// behindKeys is what follows the keys in the file.
type behindKeys struct {
	Groups []Group `json:"groups,omitempty"`
	Peers  []Peer  `json:"peers,omitempty"`
}

// write writes a file that only its owner reads, and brings it to the disk.
func write(path string, fill func(io.Writer) error) error {
	// One that was left behind keeps its own permissions.
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(f, 64<<10)
	if err = fill(buffered); err == nil {
		err = buffered.Flush()
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
