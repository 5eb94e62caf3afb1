// Package cache stores built and unpacked artifacts outside the source tree, so that each version
// is created once and shared by all checkouts on the host. Start with Dir.Fill.
package cache

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// lockPollInterval is how often a busy lock is retried. A blocking flock cannot be canceled.
const lockPollInterval = 200 * time.Millisecond

// Dir is the root of a cache.
type Dir string

// Default returns the current user's cache.
func Default() (Dir, error) {
	user, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("finding the cache directory: %w", err)
	}
	return Dir(filepath.Join(user, "lvs-operator")), nil
}

// Path returns the location of an entry, whether or not it exists. Names may contain slashes.
func (d Dir) Path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

// Fill returns the directory of an entry, and calls create to populate it if it does not exist. The
// entry appears atomically, even if the process is killed. Only one process creates it at a time.
func (d Dir) Fill(ctx context.Context, name string, create func(dir string) error) (string, error) {
	final := d.Path(name)
	if _, err := os.Stat(final); err == nil {
		return final, nil
	}
	release, err := d.Lock(ctx, name)
	if err != nil {
		return "", err
	}
	defer release()
	if _, err := os.Stat(final); err == nil {
		return final, nil
	}
	draft := final + ".draft"
	if err := os.RemoveAll(draft); err != nil {
		return "", fmt.Errorf("removing an incomplete %s: %w", name, err)
	}
	if err := os.MkdirAll(draft, 0o755); err != nil {
		return "", fmt.Errorf("creating the directory for %s: %w", name, err)
	}
	if err := create(draft); err != nil {
		return "", errors.Join(err, os.RemoveAll(draft))
	}
	if err := os.Rename(draft, final); err != nil {
		return "", fmt.Errorf("storing %s: %w", name, err)
	}
	return final, nil
}

// Lock acquires a named lock that excludes other processes. The lock is released if the process
// dies.
func (d Dir) Lock(ctx context.Context, name string) (release func(), err error) {
	path := d.Path(name) + ".lock"
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("locking %s: %w", name, err)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return nil, fmt.Errorf("locking %s: %w", name, err)
	}
	tick := time.NewTicker(lockPollInterval)
	defer tick.Stop()
	for {
		err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return func() { _ = file.Close() }, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			return nil, errors.Join(fmt.Errorf("locking %s: %w", name, err), file.Close())
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("waiting for another process to release %s: %w", name, ctx.Err()), file.Close())
		case <-tick.C:
		}
	}
}

// Key returns a short hash of the parts.
func Key(parts ...string) string {
	sum := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(sum, "%d:%s", len(part), part)
	}
	return hex.EncodeToString(sum.Sum(nil))[:12]
}

// FilesKey returns a short hash of the base names and contents of files, in the order given.
func FilesKey(paths ...string) (string, error) {
	sum := sha256.New()
	for _, path := range paths {
		if err := hashFile(sum, path); err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil))[:12], nil
}

func hashFile(sum io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("computing a cache key: %w", err)
	}
	defer file.Close()
	fmt.Fprintf(sum, "%s:", filepath.Base(path))
	if _, err := io.Copy(sum, file); err != nil {
		return fmt.Errorf("computing a cache key: %w", err)
	}
	return nil
}
