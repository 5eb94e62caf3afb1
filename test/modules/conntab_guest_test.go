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
		{name: "the highest value", written: ipvs.MaxTableBits, want: "20"},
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
			unload(t, "ip_vs")
			defer unload(t, "ip_vs")
			_, err := netlink.GenlFamilyGet("IPVS") // A director makes the kernel load the module in the same way.
			must(t, err)
			bits, err := os.ReadFile("/sys/module/ip_vs/parameters/conn_tab_bits")
			if got := strings.TrimSpace(string(bits)); got != tc.want {
				t.Errorf("conn_tab_bits is %s, want %s: %v", got, tc.want, err)
			}
		})
	}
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
