//go:build kernel

package modules

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
)

// TestSizeOfTheConnectionTable unloads ip_vs, so it must precede the tests that use the IPVS library.
func TestSizeOfTheConnectionTable(t *testing.T) {
	// The guest's modprobe is BusyBox's, but the usual distributions have kmod's.
	modprobe := filepath.Join(t.TempDir(), "modprobe")
	must(t, os.Symlink("/bin/kmod", modprobe))
	setSysctl(t, "kernel/modprobe", modprobe)
	for _, tc := range []struct {
		name string
		// written is the chart's value. The administrator sets 18 in ownFile, or passes kernelArgument.
		written                 int
		ownFile, kernelArgument string
		want                    string
	}{
		{name: "the default", want: "12"},
		{name: "the highest value", written: ipvs.MaxTableBits, want: largestTableBits(t)},
		{name: "the lowest value", written: ipvs.MinTableBits, want: "8"},
		{name: "a usual file", written: 20, ownFile: "ip_vs.conf", want: "18"},
		{name: "a file that sorts early", written: 20, ownFile: "0-ipvs.conf", want: "18"},
		{name: "a kernel argument", written: 20, kernelArgument: "ip_vs.conn_tab_bits=17", want: "17"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			temporary, permanent := emptyDirectory(t, "/run/modprobe.d"), emptyDirectory(t, "/etc/modprobe.d")
			if tc.written != 0 {
				must(t, ipvs.WriteTableBits(temporary, tc.written))
			}
			if tc.ownFile != "" {
				must(t, os.WriteFile(filepath.Join(permanent, tc.ownFile), []byte("options ip_vs conn_tab_bits=18\n"), 0o644))
			}
			if tc.kernelArgument != "" {
				replaceCommandLine(t, tc.kernelArgument)
			}
			if got := loadedTableBits(t); got != tc.want {
				t.Errorf("conn_tab_bits is %s, want %s", got, tc.want)
			}
		})
	}
}

// largestTableBits returns what an administrator gets by asking for 20. Newer kernels limit the table by the
// size of the memory, and give 19 in a guest with 2 GiB.
func largestTableBits(t *testing.T) (bits string) {
	t.Helper()
	t.Run("the kernel's limit", func(t *testing.T) {
		replaceCommandLine(t, "ip_vs.conn_tab_bits=20")
		bits = loadedTableBits(t)
		if bits != "19" && bits != "20" {
			t.Errorf("conn_tab_bits is %s, want 19 or 20", bits)
		}
	})
	return bits
}

// loadedTableBits makes the kernel load ip_vs as a director does, and unloads it again.
func loadedTableBits(t *testing.T) string {
	t.Helper()
	unload(t, "ip_vs")
	defer unload(t, "ip_vs")
	_, err := netlink.GenlFamilyGet("IPVS")
	must(t, err)
	bits, err := os.ReadFile("/sys/module/ip_vs/parameters/conn_tab_bits")
	must(t, err)
	return strings.TrimSpace(string(bits))
}

func emptyDirectory(t *testing.T, name string) string {
	t.Helper()
	must(t, os.MkdirAll(name, 0o755))
	t.Cleanup(func() { must(t, os.RemoveAll(name)) })
	return name
}

// replaceCommandLine covers /proc/cmdline. It is modprobe, not the kernel, that applies arguments to a loadable module.
func replaceCommandLine(t *testing.T, line string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cmdline")
	must(t, os.WriteFile(file, []byte(line+"\n"), 0o644))
	must(t, unix.Mount(file, "/proc/cmdline", "", unix.MS_BIND, ""))
	t.Cleanup(func() { must(t, unix.Unmount("/proc/cmdline", 0)) })
}
