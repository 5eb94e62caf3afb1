package inspect

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestCapacity(t *testing.T) {
	proc := t.TempDir()
	err := os.CopyFS(proc, fstest.MapFS{
		"7/status":                              {Data: []byte("VmHWM:\t  307200 kB\nRssFile:\t   40960 kB\n")},
		"net/stat/arp_cache":                    {Data: []byte("entries  allocs\n00000384  00000001\n00000384  00000002\n")},
		"net/stat/nf_conntrack":                 {Data: []byte("entries\n00000009\n")},
		"sys/net/ipv4/neigh/default/gc_thresh3": {Data: []byte("1024\n")},
	})
	if err := errors.Join(err, os.Symlink("7", filepath.Join(proc, "self"))); err != nil {
		t.Fatal(err)
	}
	got, err := Capacity(proc, 512<<20)
	want := telemetry.Capacity{Memory: telemetry.Usage{Used: 260 << 20, Limit: 512 << 20}, Neighbors: map[string]telemetry.Usage{"ipv4": {Used: 900, Limit: 1024}}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("Capacity() = %v (-want +got):\n%s", err, diff)
	}
	if got, err := Capacity("/proc", math.MaxInt64); err != nil || got.Memory.Used <= 0 || got.Memory.Limit != 0 {
		t.Errorf("the capacity of this process is %+v, %v; want its memory without a limit", got, err)
	}
}
