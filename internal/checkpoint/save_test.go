package checkpoint

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// history is a checkpoint whose keys are added, changed and removed between saves.
type history struct {
	saver
	sources []Source
	// serial is the newest key's serial, and saved the newest one in an undamaged file.
	serial, saved uint64
	// made lists the keys that the last save encoded.
	made []uint64
}

func (h *history) put(t *rapid.T) {
	h.serial++
	key, serial := keys().Draw(t, "key"), h.serial
	h.sources = slices.DeleteFunc(h.sources, func(s Source) bool { return s.Key == key.Key })
	h.sources = slices.Insert(h.sources, rapid.IntRange(0, len(h.sources)).Draw(t, "place"), Source{
		Key: key.Key, Serial: serial, Make: func() Key { h.made = append(h.made, serial); return key },
	})
}

func (h *history) damage(t *rapid.T) {
	h.saved = 0
	if err := os.WriteFile(h.path, make([]byte, rapid.IntRange(0, 1<<16).Draw(t, "length")), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (h *history) saveAndCompare(t *rapid.T) {
	c := Checkpoint{Pool: rapid.StringMatching("[a-z]{1,9}").Draw(t, "pool"), EachKey: slices.Values(h.sources)}
	h.made = nil
	if err := h.save(c); err != nil {
		t.Fatal(err)
	}
	if len(h.made) > 0 && slices.Min(h.made) <= h.saved {
		t.Fatalf("keys %v were encoded, and the file had all up to %d", h.made, h.saved)
	}
	h.saved = h.serial
	var want bytes.Buffer
	if err := new(encoder).encode(&want, c); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(h.path); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Fatalf("the file has\n%s (%v), want\n%s", got, err, &want)
	}
}

func TestSaveEncodesOnlyChangedKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pool.json")
	rapid.Check(t, func(t *rapid.T) {
		h := &history{saver: saver{path: path}}
		t.Repeat(map[string]func(*rapid.T){
			"put": h.put, "damage": h.damage, "save": h.saveAndCompare,
			"remove": func(*rapid.T) { h.sources = h.sources[min(1, len(h.sources)):] },
		})
	})
}
