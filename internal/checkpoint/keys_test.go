package checkpoint

import (
	"errors"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

func TestKeysRoundTripInPrivateFile(t *testing.T) {
	path := keysPath(t.TempDir(), "default")
	if _, err := loadKeys(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("loadKeys() = %v without a file, want os.ErrNotExist", err)
	}
	for range 2 {
		want := [][]byte{keylist.NewKey(), keylist.NewKey()}
		if err := saveKeys(path, want); err != nil {
			t.Fatal(err)
		}
		got, err := loadKeys(path)
		if err != nil || !cmp.Equal(want, got) {
			t.Errorf("loadKeys() = %d keys, %v", len(got), err)
		}
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file's mode is %v, %v", info.Mode(), err)
	}
	if err := os.WriteFile(path, []byte("half a k"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := loadKeys(path); !errors.Is(err, ErrCorrupt) {
		t.Errorf("loadKeys() = %v, want ErrCorrupt", err)
	}
}
