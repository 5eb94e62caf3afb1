// Package programs is what the benchmarks' runners share inside the rig's guest: the command lines
// of the director and of keepalived, and access to a director's metrics. It imports no Kubernetes
// client, because a runner starts for each step and initializing one is slow under emulation.
package programs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// Runner is the path of the benchmark's runner.
	Runner = network.BinDir + "/runner"
	// Director is the path of the director.
	Director = network.BinDir + "/director"
)

// Debian is a program from a Debian package, which the guest has together with its libraries.
type Debian struct{ Package, Path string }

// The programs that benchmarks take from Debian.
var (
	Keepalived = Debian{"keepalived", "/usr/sbin/keepalived"}
	HAProxy    = Debian{"haproxy", "/usr/sbin/haproxy"}
	Nginx      = Debian{"nginx", "/usr/sbin/nginx"}
	Wrk        = Debian{"wrk", "/usr/bin/wrk"}
	Ethtool    = Debian{"ethtool", "/sbin/ethtool"}
	Perf       = Debian{"linux-perf", "/usr/bin/perf"}
)

// Env returns the name of the environment variable that holds the program's command in the guest.
func (d Debian) Env() string { return "BENCH_" + strings.ToUpper(filepath.Base(d.Path)) }

// Command returns the command line that runs the program in the guest.
func (d Debian) Command(args ...string) []string {
	return append(strings.Fields(cmp.Or(os.Getenv(d.Env()), d.Path)), args...)
}

// Main is the main function of a runner. SIGINT and SIGTERM cancel the context.
func Main(run func(ctx context.Context, args []string) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(1)
	}
}

// DirectorCommand returns the command line of a host's director. The director is an administrator,
// like the clients that it is compared with, so API Priority and Fairness delays neither.
func DirectorCommand(host string) []string {
	return network.DirectorCommand(host, "--kubeconfig", network.Kubeconfig("admin"))
}

// KeepalivedCommand writes a host's keepalived.conf and returns the command line that uses it.
func KeepalivedCommand(host, config string, flags ...string) ([]string, error) {
	file := func(name string) string { return filepath.Join(network.StateDir(host), name) }
	return slices.Concat(Keepalived.Command(flags...), []string{
		"--dont-fork", "--no-syslog", "--log-console", "--use-file", file("keepalived.conf"),
		"--pid", file("keepalived.pid"), "--vrrp_pid", file("vrrp.pid"), "--checkers_pid", file("checkers.pid"),
	}), os.WriteFile(file("keepalived.conf"), []byte(config), 0o600)
}

// SetSyncThresholds gives a host's connection sync the thresholds of a director.
func SetSyncThresholds(host string) error {
	return network.Sysctl(host, "net.ipv4.vs.sync_threshold=0 0", "net.ipv4.vs.sync_refresh_period=10")
}

// PrepareCrash returns a function that crashes a node: the node falls silent, and no link goes down.
// Finding its processes is slow, so that happens in advance, outside the measurement.
func PrepareCrash(ctx context.Context, host string) (crash func() error, err error) {
	pids, err := network.Processes(host)
	return func() error {
		// Disconnect first, or the kernel would close the connections of the killed processes.
		return errors.Join(network.Cut(ctx, host, network.All), network.Signal(pids, syscall.SIGKILL))
	}, err
}

// Poll calls check until it returns nil. On timeout it returns the last error.
func Poll(ctx context.Context, interval, timeout time.Duration, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for err := check(ctx); err != nil; err = check(ctx) {
		if waitErr := waiting.For(ctx, interval); waitErr != nil {
			return fmt.Errorf("%w: %w", waitErr, err)
		}
	}
	return nil
}
