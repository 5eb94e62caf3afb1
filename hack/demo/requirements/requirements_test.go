package requirements

import (
	"strings"
	"testing"
)

func TestCheckReportsEveryUnmetRequirement(t *testing.T) {
	good := resources{system: "linux/amd64", apt: true, diskMiB: 5000, memoryMiB: 4000}
	for name, tc := range map[string]struct {
		change func(*resources)
		want   []string
	}{
		"nothing":                    {func(*resources) {}, nil},
		"another system":             {func(r *resources) { r.system = "darwin/arm64" }, []string{"darwin/arm64"}},
		"no apt":                     {func(r *resources) { r.apt = false }, []string{"Debian"}},
		"packages without root":      {func(r *resources) { r.missing = []string{"qemu-system-x86"} }, []string{"sudo apt-get install qemu-system-x86"}},
		"packages with root":         {func(r *resources) { r.missing, r.root = []string{"qemu-system-x86"}, true }, nil},
		"disk and memory":            {func(r *resources) { r.diskMiB, r.memoryMiB = 3999, 3499 }, []string{"3999 MB", "3499 MB"}},
		"enough once all is built":   {func(r *resources) { r.diskMiB, r.memoryMiB, r.built = 500, 2000, true }, nil},
		"too little disk when built": {func(r *resources) { r.diskMiB, r.built = 499, true }, []string{"499 MB"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := good
			tc.change(&r)
			err := r.check()
			if (err == nil) != (len(tc.want) == 0) {
				t.Fatalf("check() = %v, want %q", err, tc.want)
			}
			for _, want := range tc.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("check() = %v, want %q in it", err, want)
				}
			}
		})
	}
}

func TestAvailableMemory(t *testing.T) {
	if got := availableMiB("MemTotal:  8000000 kB\nMemAvailable:    2097152 kB\n"); got != 2048 {
		t.Errorf("availableMiB() = %d, want 2048", got)
	}
}
