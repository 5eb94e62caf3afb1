//go:build kernel

package modules

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// timeout is generous because the guest may be emulated on a busy host.
const timeout = time.Minute

func requireGuest(t *testing.T) {
	t.Helper()
	if os.Getenv("LVS_KERNELTEST") != "guest" {
		t.Fatal("these tests change the whole kernel: run them with go run ./hack/kerneltest")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setSysctl changes a setting of the whole kernel until the test ends.
func setSysctl(t *testing.T, name, value string) {
	t.Helper()
	requireGuest(t)
	file := filepath.Join("/proc/sys", name)
	before, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(file, []byte(value), 0))
	t.Cleanup(func() { must(t, os.WriteFile(file, before, 0)) })
}

// block unloads modules and hides their files, so that the kernel cannot load them. The files are
// restored when the test ends or unblock is called.
func block(t *testing.T, names ...string) (unblock func()) {
	t.Helper()
	requireGuest(t)
	var files []string
	for _, name := range names {
		file := moduleFile(t, name)
		if err := os.Rename(file, file+".blocked"); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	unblock = func() {
		for _, file := range files {
			if err := os.Rename(file+".blocked", file); err != nil {
				t.Error(err)
			}
		}
		files = nil
	}
	t.Cleanup(unblock)
	for _, name := range names {
		unload(t, name)
	}
	return unblock
}

func moduleFile(t *testing.T, name string) string {
	t.Helper()
	found := ""
	err := filepath.WalkDir("/lib/modules", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(entry.Name(), name+".ko") {
			found = path
			return filepath.SkipAll
		}
		return err
	})
	if err != nil || found == "" {
		t.Fatalf("the guest has no file for the module %s: %v", name, err)
	}
	return found
}

// unload removes a module and those that depend on it. The kernel destroys the namespaces of earlier
// tests in the background, and they hold references until then.
func unload(t *testing.T, name string) {
	t.Helper()
	holders, _ := os.ReadDir(filepath.Join("/sys/module", name, "holders"))
	for _, holder := range holders {
		unload(t, holder.Name())
	}
	eventually(t, "unloading "+name, func() error {
		if err := unix.DeleteModule(name, unix.O_NONBLOCK); !errors.Is(err, unix.ENOENT) {
			return err
		}
		return nil
	})
}

func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
