package rigtest

import (
	"cmp"
	"context"
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

//go:embed systemd-init.sh
var systemdInit string

// Files in the guest, for tests that match Options.Systemd.
const (
	// RealServerUnit is the product's realserver.service.
	RealServerUnit = network.BinDir + "/realserver.service"
	// ExternalHostsGuide is docs/guides/virtual-servers.md.
	ExternalHostsGuide = network.BinDir + "/virtual-servers.md"
)

func addSystemdFiles(files map[string]string) error {
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		return err
	}
	files[filepath.Base(RealServerUnit)] = filepath.Join(cmp.Or(*product, tools.Root), "hack/release/packaging/realserver.service")
	files[filepath.Base(ExternalHostsGuide)] = filepath.Join(tools.Root, "docs/guides/virtual-servers.md")
	return nil
}

// Systemd is Debian's userland on a host. It shares only the network namespace and network.BinDir with the host's
// other programs, such as a director.
type Systemd struct {
	host string
	pid  int
}

// BootSystemd starts systemd on a host, with udev, D-Bus, the journal and Debian's network sysctls. The units
// systemd-resolved, avahi-daemon, firewalld and ufw are installed but not started. Everything runs until the
// host loses power or the test ends. The test's name must match Options.Systemd.
func BootSystemd(t *testing.T, host string) *Systemd {
	t.Helper()
	requireSystemdDisk(t)
	s := &Systemd{host: host, pid: startInit(t, host)}
	t.Cleanup(func() {
		if t.Failed() {
			journal, err := s.Run(context.Background(), "tail /dev/console; journalctl --lines 100 --output short-precise")
			t.Logf("journal of %s:\n%s(%v)", host, journal, err)
		}
	})
	Eventually(t, 2*time.Minute, func() error {
		_, err := s.Run(t.Context(), "systemctl is-active rig.target")
		return err
	})
	// Network managers ignore an interface until udev has processed it.
	s.Sh(t, "udevadm trigger --action add --subsystem-match net; udevadm settle")
	return s
}

func requireSystemdDisk(t *testing.T) {
	t.Helper()
	if _, err := os.Stat(rig.SystemdDisk); err != nil {
		t.Fatalf("the guest has no disk with systemd, which needs amd64 and a test name that matches Options.Systemd in TestMain: %v", err)
	}
}

// startInit returns the PID of the process that becomes systemd.
func startInit(t *testing.T, host string) int {
	t.Helper()
	dir, err := os.MkdirTemp("/sys/fs/cgroup", host)
	Must(t, err)
	Must(t, os.Chmod(dir, 0o755))
	cgroup, err := os.Open(dir)
	Must(t, err)
	defer cgroup.Close()
	Must(t, os.MkdirAll(network.LogDir, 0o755))
	log, err := os.Create(network.Log(host + "-init"))
	Must(t, err)
	defer log.Close()

	cmd := exec.Command("sh", "-c", systemdInit, "init", host, rig.SystemdDisk)
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid: true, UseCgroupFD: true, CgroupFD: int(cgroup.Fd()),
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS | syscall.CLONE_NEWCGROUP,
	}
	Must(t, network.Do(host, cmd.Start))
	go func() { _ = cmd.Wait() }() // It ends by a signal, and its log has any error.
	return cmd.Process.Pid
}

// Run runs a shell script as root, and returns standard output and standard error together. The script ends at
// the first command that fails, or after 5 minutes.
func (s *Systemd) Run(ctx context.Context, script string) (string, error) {
	return network.Run(ctx, s.host, "", "nsenter", "-t", strconv.Itoa(s.pid), "-m", "-u", "-p", "-r", "-w", "--",
		"/usr/bin/timeout", "300", "/bin/sh", "-ec", script)
}

// Sh is Run for a script that must succeed. Cleanups may call it.
func (s *Systemd) Sh(t *testing.T, script string) string {
	t.Helper()
	out, err := s.Run(context.Background(), script)
	Must(t, err)
	return out
}
