package reconciler

import (
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"slices"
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
	withNewPod := append(devices, devices[0]+1)
	for _, selected := range [][]int{devices, withNewPod, withNewPod} {
		if err := r.removeExcept(selected); err != nil {
			t.Error(err)
		}
	}
}

// The next process needs the devices to remove their qdiscs.
func TestRecordIsSavedOnceTheDiskHasRoom(t *testing.T) {
	r, devices := withFullDisk(t)
	devices = append(devices, devices[0]+1)
	if r.counters.setServices(nil) == nil {
		t.Fatal("the write has succeeded")
	}
	var saved hits.Report
	err := errors.Join(r.removeExcept(devices), os.Remove(r.counters.file+".new"), r.removeExcept(devices), hits.Read(r.counters.file, &saved))
	if err != nil || !slices.Equal(saved.Devices, devices) || len(saved.Entries) > 0 {
		t.Errorf("the file has %+v (%v), want the devices %v and no hits", saved, err, devices)
	}
}

func TestRemoveWorksWithAFullDisk(t *testing.T) {
	r, _ := withFullDisk(t)
	err := r.Remove(t.Context())
	if files, _ := os.ReadDir(r.cfg.StateDir); err != nil || len(files) > 0 {
		t.Errorf("Remove: %v; these files remain: %v", err, files)
	}
}
