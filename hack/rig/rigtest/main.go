// Package rigtest runs Go tests on the rig. A test package calls Main from TestMain, which boots
// the rig and runs the test binary again inside the guest. Each test then calls New for an empty
// network and API server, and adds the nodes that it needs.
//
// Tests that call New must not run in parallel with each other. Their subtests may.
package rigtest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

var (
	all       = flag.Bool("all", false, "also run the long scenarios")
	product   = flag.String("product", "", "test the programs of another `checkout`, given as an absolute path")
	flowCache = flag.Bool("flow-cache", false, "enable the flow cache, and run an agent beside each director")
	previous  = flag.String("previous", "", "`directory` with the director, manager and realserver of the last release")
	virtual   = flag.Bool("virtual-time", false, "emulate the guest, and let its clock count instructions, so that a slow machine cannot starve it")
	inGuest   = flag.Bool("in-guest", false, "set by the rig when it runs the test binary in the guest")
	kernel    = flag.String("kernel", string(machine.DefaultChoice()), "guest kernel: "+machine.Choices)
)

// MissingScheduler is the IPVS scheduler whose module Main removes from the guest.
const MissingScheduler = "twos"

// All reports whether the long scenarios are selected.
func All() bool { return *all }

// VirtualTime reports whether the flag -virtual-time is set, so that the host's speed does not affect durations.
func VirtualTime() bool { return *virtual }

// Long skips a test unless the flag -all is set.
func Long(t *testing.T) {
	t.Helper()
	if !*all {
		t.Skip("long scenario: make e2e-all runs it")
	}
}

// SelectsLong reports whether the flags select a long top-level test. TestMain may call it before Main.
func SelectsLong(test string) bool {
	flag.Parse()
	return *all && selectsAny(flag.Lookup("test.run").Value.String(), []string{test})
}

// Previous returns the path of a program of the last release. It skips the test without the flag -previous.
func Previous(t *testing.T, program string) string {
	t.Helper()
	if *previous == "" {
		t.Skip("needs the programs of the last release: make e2e-all builds them")
	}
	return filepath.Join(network.BinDir, "previous", program)
}

// Options configure the rig of a test package.
type Options struct {
	// File, if set, appears in network.BinDir. It may be a directory.
	File string
	// Kubectl and KubeProxy add those programs to network.BinDir.
	Kubectl, KubeProxy bool
	// Plugin adds kubectl-lvs.
	Plugin bool
	// SIPp lets the function Debian run sipp.
	SIPp bool
	// WireGuard lets it run wg.
	WireGuard bool
	// Systemd is a regular expression for the names of the tests that call BootSystemd or StartDHCP. A run
	// that selects none of them does not download their packages.
	Systemd string
	// VirtualTime is that of rig.Config.
	VirtualTime bool
	// PreciseTimers lets a program wake between two ticks of the kernel, which makes an emulated guest slower.
	PreciseTimers bool
	// Native, if set, selects the native mode. It returns the files that appear in network.BinDir, by name.
	Native func(context.Context) (map[string]string, error)
	// After, if set, runs outside the guest when the tests have ended, so it can collect their results.
	After func(ctx context.Context, r *rig.Rig, passed bool) error
}

// Main runs the tests on a rig and exits.
func Main(m *testing.M, options Options) {
	flag.Parse()
	if *inGuest || flag.Lookup("test.list").Value.String() != "" {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	code, err := runInGuest(ctx, options)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "rig:", err)
		code = 1
	}
	os.Exit(code)
}

func runInGuest(ctx context.Context, options Options) (code int, err error) {
	if *workerMode != "" {
		return runWorker(ctx, options)
	}
	config, err := options.config(ctx)
	if err != nil {
		return 0, err
	}
	return withRig(ctx, config, func(r *rig.Rig) (int, error) {
		code, err := execTests(ctx, r, config, os.Stdout, os.Stderr)
		if err == nil && options.After != nil {
			err = options.After(ctx, r, code == 0)
		}
		return code, err
	})
}

// config downloads the files that the options and flags select.
func (o Options) config(ctx context.Context) (rig.Config, error) {
	choice, err := machine.ParseChoice(*kernel)
	if err != nil {
		return rig.Config{}, err
	}
	native, listFiles := o.Native != nil, guestFiles
	if native {
		listFiles = o.Native
	}
	files, err := listFiles(ctx)
	if err != nil {
		return rig.Config{}, err
	}
	if err := o.addFiles(ctx, files); err != nil {
		return rig.Config{}, err
	}
	systemd, err := o.needsSystemd(ctx)
	if err == nil && systemd {
		err = addSystemdFiles(files)
	}
	return rig.Config{
		Product: *product, Commands: o.commands(), Tools: []string{"./hack/lab/responder"},
		Files: files, Kernel: choice, MemoryMiB: 3072, CoarseTimers: !o.PreciseTimers, VirtualTime: o.VirtualTime || *virtual,
		Env: rig.EmulationEnv(), Progress: os.Stdout, Native: native, Systemd: systemd,
	}, err
}

// withRig starts a rig for the duration of a function that returns an exit status.
func withRig(ctx context.Context, config rig.Config, use func(*rig.Rig) (int, error)) (code int, err error) {
	began := time.Now()
	r, err := rig.Start(ctx, config)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if !config.Native {
		if err := tuneGuest(ctx, r); err != nil {
			return 0, err
		}
	}
	fmt.Fprintf(os.Stdout, "the rig started in %s\n", time.Since(began).Round(100*time.Millisecond))
	return use(r)
}

// execTests runs the test binary in the guest, with this process's flags and further ones.
func execTests(ctx context.Context, r *rig.Rig, config rig.Config, stdout, stderr io.Writer, flags ...string) (int, error) {
	// go test passes a log file that exists only outside the guest.
	args := slices.DeleteFunc(slices.Clone(os.Args[1:]), func(arg string) bool { return strings.HasPrefix(arg, "-test.testlogfile") })
	command := slices.Concat([]string{network.BinDir + "/test", "-in-guest"}, args, flags)
	code, err := r.Exec(ctx, wire.Streams{Stdout: stdout, Stderr: stderr}, command...)
	if err != nil && !config.Native {
		err = fmt.Errorf("%w\n%s", err, r.Console())
	}
	return code, err
}

func (o Options) commands() []string {
	commands := []string{"director", "realserver", "manager"}
	if o.Plugin {
		return append(commands, "kubectl-lvs")
	}
	return commands
}

func (o Options) addFiles(ctx context.Context, files map[string]string) (err error) {
	if *previous != "" {
		files["previous"] = *previous
	}
	if o.File != "" {
		files[filepath.Base(o.File)] = o.File
	}
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		return err
	}
	if o.SIPp {
		bundle, err := machine.UnpackProgram(ctx, tools.Cache, "sip-tester", "/usr/bin/sipp", os.Stdout)
		if err != nil {
			return err
		}
		files["sipp"] = bundle.Dir
	}
	if o.WireGuard {
		bundle, err := machine.UnpackProgram(ctx, tools.Cache, "wireguard-tools", "/usr/bin/wg", os.Stdout)
		if err != nil {
			return err
		}
		files["wg"] = bundle.Dir
	}
	if o.KubeProxy {
		if files["kube-proxy"], err = tools.KubeProxy(ctx); err != nil {
			return err
		}
	}
	if files["test"], err = testBinary(ctx, tools); err != nil || !o.Kubectl {
		return err
	}
	assets, err := tools.Assets(ctx)
	if err != nil {
		return err
	}
	files["kubectl"], err = filepath.EvalSymlinks(filepath.Join(assets, "kubectl"))
	return err
}

// needsSystemd reports whether -test.run selects a test that matches o.Systemd.
func (o Options) needsSystemd(ctx context.Context) (bool, error) {
	if o.Systemd == "" || machine.GuestArchitecture() != machine.AMD64 {
		return false, nil
	}
	self, err := os.Executable()
	if err != nil {
		return false, err
	}
	names, err := machine.Run(ctx, "", self, "-test.list", o.Systemd)
	if err != nil {
		return false, fmt.Errorf("listing the tests: %w", err)
	}
	return selectsAny(flag.Lookup("test.run").Value.String(), strings.Fields(names)), nil
}

// selectsAny reports whether a pattern of -test.run can select one of the top-level tests. In doubt, it returns true.
func selectsAny(pattern string, tests []string) bool {
	topLevel, subtests, _ := strings.Cut(pattern, "/")
	selected, err := regexp.Compile(topLevel)
	// In "TestA/x|TestB", the alternative after the slash names another top-level test.
	if err != nil || strings.Contains(subtests, "|") {
		return true
	}
	return slices.ContainsFunc(tests, selected.MatchString)
}

// testBinary returns this program, built for the guest's architecture.
func testBinary(ctx context.Context, tools *toolchain.Toolchain) (string, error) {
	self, err := os.Executable()
	if err != nil || machine.GuestArchitecture() == machine.AMD64 {
		return self, err
	}
	// go test removes this directory.
	file := self + "." + string(machine.GuestArchitecture())
	return file, tools.OwnTest(ctx, "rig", file)
}

// tuneGuest changes the guest's kernel. It must never run on a native rig, whose kernel is this machine's.
func tuneGuest(ctx context.Context, r *rig.Rig) error {
	// On a busy CPU the kernel leaves packets to ksoftirqd. Here it stands for the cables and the
	// switch, which do not get slower when a host is busy.
	if _, err := r.Output(ctx, "sh", "-c", `renice -n -20 -p $(grep -ls ^ksoftirqd /proc/[0-9]*/comm | cut -d/ -f3)`); err != nil {
		return err
	}
	// Only the newest kernels of Debian have this scheduler.
	_, err := r.Output(ctx, "sh", "-c", "rm -f /lib/modules/*/kernel/net/netfilter/ipvs/ip_vs_"+MissingScheduler+".ko")
	return err
}
