package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// crash ends a writer before it can clean up.
func crash(path string) {
	var writer sync.WaitGroup
	writer.Go(func() {
		_ = Stream(path, 0o600, func(io.Writer) error {
			runtime.Goexit()
			return nil
		})
	})
	writer.Wait()
}

func expect(t *testing.T, path, contents string, files int) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != contents {
		t.Errorf("the file has %q, %v; want %q", got, err, contents)
	}
	if entries, err := os.ReadDir(filepath.Dir(path)); err != nil || len(entries) != files {
		t.Errorf("the directory has %v, %v; want %d files", entries, err, files)
	}
}

func TestCrashesLeaveOneTemporaryFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if err := Write(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		crash(path)
	}
	expect(t, path, "old", 2)
	if err := Write(path, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, path, "new", 1)
}

func TestWriteSparesTheWriterOfAnotherFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if err := Stream(path+".keys", 0o600, func(io.Writer) error { return Write(path, []byte("new"), 0o600) }); err != nil {
		t.Fatal(err)
	}
	expect(t, path, "new", 2)
}

func TestFailureKeepsTheOldFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if err := Write(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Stream(path, 0o600, func(io.Writer) error { return io.ErrShortWrite }); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("Stream() = %v, want the writer's error", err)
	}
	expect(t, path, "old", 1)
}

func TestOldModeIsNotKept(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o666), Write(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v; want the mode 0600", info, err)
	}
}
