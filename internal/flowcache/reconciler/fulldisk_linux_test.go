package reconciler

import (
	"log/slog"
	"net/netip"
	"os"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// withFullDisk has recorded a device, and has then failed to save new hits with ENOSPC.
func withFullDisk(t *testing.T) (r *Reconciler, devices []int) {
	t.Helper()
	r, devices = New(Config{Enabled: true, StateDir: t.TempDir(), Log: slog.Default()}), []int{1 << 30}
	if err := r.removeExcept(devices); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/dev/full", r.counters.file+".new"); err != nil {
		t.Fatal(err)
	}
	r.counters.nat = map[telemetry.Target]bool{{}: true}
	added := map[hits.Path]telemetry.Volume{{Server: netip.MustParseAddrPort("192.0.2.1:80")}: {Packets: 1, Bytes: 1}}
	if r.counters.add(t.Context(), added, nil) == nil {
		t.Fatal("the write has succeeded")
	}
	return r, devices
}

// The error would become the reason FlowCacheFailed, although the cache works.
func TestUnsavedHitsDoNotFailTheAudit(t *testing.T) {
	r, devices := withFullDisk(t)
	for range 3 {
		if err := r.removeExcept(devices); err != nil {
			t.Error(err)
		}
	}
}

func TestRemoveWorksWithAFullDisk(t *testing.T) {
	r, _ := withFullDisk(t)
	err := r.Remove(t.Context())
	if _, statErr := os.Stat(r.counters.file); err != nil || statErr == nil {
		t.Errorf("Remove: %v; the file remains: %t", err, statErr == nil)
	}
}
