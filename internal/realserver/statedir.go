package realserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/lvs-operator/lvs-operator/internal/platform/atomicfile"
)

// ErrRunning means that another process holds the host's lock.
var ErrRunning = errors.New("another realserver process manages this host")

// StateDir is a directory that survives a restart of the process and is cleared by a reboot.
// The kernel client also records the original settings there.
type StateDir string

// Lock gives one process exclusive access to a host. The kernel releases it when the process exits.
type Lock struct {
	file *os.File
}

// Lock retries, because LockHolder briefly takes the lock.
const (
	lockTimeout       = 200 * time.Millisecond
	lockRetryInterval = 20 * time.Millisecond
)

// Lock acquires the lock, and creates the directory if necessary. If another process holds the
// lock, the error wraps ErrRunning and names that process.
func (d StateDir) Lock(ctx context.Context) (*Lock, error) {
	if err := os.MkdirAll(string(d), 0o755); err != nil {
		return nil, fmt.Errorf("creating the state directory: %w", err)
	}
	f, err := os.OpenFile(d.lockFile(), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("locking the host: %w", err)
	}
	if err := lock(ctx, f); err != nil {
		return nil, errors.Join(fmt.Errorf("locking the host: %w", err), f.Close())
	}
	return &Lock{file: f}, nil
}

func lock(ctx context.Context, f *os.File) error {
	err := wait.PollUntilContextTimeout(ctx, lockRetryInterval, lockTimeout, true, func(context.Context) (bool, error) {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return false, nil
		}
		return true, err
	})
	if wait.Interrupted(err) {
		return fmt.Errorf("%w: %s", ErrRunning, holder(f))
	}
	if err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "process %d\n", os.Getpid())
	return err
}

// holder returns the name that the lock's holder wrote to the lock file.
func holder(f *os.File) string {
	const maxBytes = 64
	text, err := io.ReadAll(io.LimitReader(f, maxBytes))
	if name := strings.TrimSpace(string(text)); err == nil && name != "" {
		return name
	}
	return "unknown process"
}

// Release releases the lock.
func (l *Lock) Release() error { return l.file.Close() }

// LockHolder names the process that holds the lock, or returns "" if none does.
func (d StateDir) LockHolder() (string, error) {
	f, err := os.Open(d.lockFile())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("opening the lock file: %w", err)
	}
	defer func() { _ = f.Close() }()
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return holder(f), nil
	}
	if err != nil {
		return "", fmt.Errorf("testing the lock: %w", err)
	}
	return "", nil
}

// SaveVIPs stores the configured VIPs, including those that were on lo before.
func (d StateDir) SaveVIPs(vips []netip.Addr) error {
	if err := saveLines(d.vipsFile(), vips); err != nil {
		return fmt.Errorf("saving the VIPs: %w", err)
	}
	return nil
}

// saveLines replaces a file atomically.
func saveLines[T fmt.Stringer](file string, lines []T) error {
	var text strings.Builder
	for _, line := range lines {
		fmt.Fprintln(&text, line)
	}
	return atomicfile.Write(file, []byte(text.String()), 0o644)
}

// VIPs returns the saved VIPs, or none if the host is not configured.
func (d StateDir) VIPs() ([]netip.Addr, error) {
	text, err := os.ReadFile(d.vipsFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the VIPs: %w", err)
	}
	vips, err := ParseVIPs(strings.Fields(string(text)))
	if err != nil {
		return nil, fmt.Errorf("reading the VIPs from %s: %w", d.vipsFile(), err)
	}
	return vips, nil
}

// ClearVIPs deletes the saved VIPs.
func (d StateDir) ClearVIPs() error {
	if err := os.Remove(d.vipsFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("deleting the saved VIPs: %w", err)
	}
	return nil
}

// SaveTunnelSources stores the networks from which the host accepts tunnels.
func (d StateDir) SaveTunnelSources(sources []netip.Prefix) error {
	if err := saveLines(d.tunnelFile(), sources); err != nil {
		return fmt.Errorf("saving the tunnel sources: %w", err)
	}
	return nil
}

// TunnelSources returns the saved networks, or none if the host has no tunnel.
func (d StateDir) TunnelSources() (sources []netip.Prefix, err error) {
	text, err := os.ReadFile(d.tunnelFile())
	if err == nil {
		sources, err = ParseTunnelSources(strings.Fields(string(text)), nil)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the tunnel sources from %s: %w", d.tunnelFile(), err)
	}
	return sources, nil
}

// ClearTunnelSources deletes the saved networks.
func (d StateDir) ClearTunnelSources() error { return os.Remove(d.tunnelFile()) }

func (d StateDir) tunnelFile() string { return filepath.Join(string(d), "tunnel-from") }
func (d StateDir) lockFile() string   { return filepath.Join(string(d), "lock") }
func (d StateDir) vipsFile() string   { return filepath.Join(string(d), "vips") }
