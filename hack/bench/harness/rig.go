package harness

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// preemptionDelay is also how long a new director synchronizes connections before it reports
// ConnectionsSynced. The default would add 30 s to each round. No benchmark causes a preemption.
const preemptionDelay = 2 * time.Second

// copyToMemory replaces the link to the rig's disk by a copy in tmpfs. The disk is mapped with DAX,
// and DAX pages do not count as resident memory, so programs would seem smaller than on a real node.
const copyToMemory = `mkdir "$0.copy" && cp -R "$0"/* "$0.copy" && rm "$0" && mv "$0.copy" "$0"`

// Config describes the rig of a benchmark.
type Config struct {
	// Source is the checkout under test. The default is the current one.
	Source string
	// Director is the path of a director program to use instead of building that of Source.
	Director string
	// Tools are the main packages that the guest needs. One of them must be named "runner".
	Tools []string
	// Commands are the product's programs besides the director, such as "realserver".
	Commands []string
	// Files are further files for the guest. See rig.Config.
	Files map[string]string
	// Debian are the programs to add from Debian's packages.
	Debian    []programs.Debian
	MemoryMiB int
	// CountInstructions makes durations in the guest count instructions. See rig.Config.
	CountInstructions bool
	// DefaultWarmUp keeps the default preemption delay. Without it, the standby may lack open connections.
	DefaultWarmUp bool
	// Directors are the nodes of the pool.
	Directors []network.Host
	// VIPs and RealServers are the addresses that the pool allows.
	VIPs, RealServers []v1alpha1.AddressRange
}

// Rig is a rig with exact timers, Go's default environment and a DirectorPool. Its Nodes and Pods
// are always Ready: Kubernetes would not notice a failure within a measurement anyway.
type Rig struct {
	*rig.Rig
	commit, machine string
}

// WithRig starts a rig, calls measure, and stops the rig.
func WithRig(ctx context.Context, config Config, progress io.Writer, measure func(*Rig) error) (err error) {
	tools, err := toolchain.New(progress)
	if err != nil {
		return err
	}
	r := &Rig{}
	if r.commit, err = Commit(ctx, cmp.Or(config.Source, tools.Root)); err != nil {
		return err
	}
	rigConfig, err := config.rigConfig(ctx, tools)
	if err != nil {
		return err
	}
	if r.Rig, err = rig.Start(ctx, rigConfig); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if !config.CountInstructions {
		if _, err := r.Output(ctx, "sh", "-c", copyToMemory, network.BinDir); err != nil {
			return err
		}
	}
	if r.machine, err = r.describe(ctx); err != nil {
		return err
	}
	if err := errors.Join(r.API.AddDirectors(ctx, config.Directors...), r.API.Create(ctx, config.pool())); err != nil {
		return err
	}
	return measure(r)
}

func (c Config) rigConfig(ctx context.Context, tools *toolchain.Toolchain) (rig.Config, error) {
	config := rig.Config{
		Product: c.Source, Commands: c.Commands, Tools: c.Tools, Files: map[string]string{}, Env: map[string]string{},
		MemoryMiB: c.MemoryMiB, CountInstructions: c.CountInstructions, Progress: tools.Progress,
	}
	maps.Copy(config.Files, c.Files)
	if c.CountInstructions {
		config.Env = rig.EmulationEnv() // Only the kernel is measured.
	}
	if c.Director == "" {
		config.Commands = append([]string{"director"}, c.Commands...)
	} else {
		config.Files["director"] = c.Director
	}
	for _, program := range c.Debian {
		bundle, err := machine.UnpackProgram(ctx, tools.Cache, program.Package, program.Path, tools.Progress)
		if err != nil {
			return config, err
		}
		config.Files[program.Package] = bundle.Dir
		config.Env[program.Env()] = strings.Join(bundle.Command(network.BinDir+"/"+program.Package), " ")
	}
	return config, nil
}

func (c Config) pool() *v1alpha1.DirectorPool {
	pool := objects.Pool()
	pool.Spec.Interface = &v1alpha1.Interface{Name: "eth0"}
	if !c.DefaultWarmUp {
		pool.Spec.Election.Preemption.Delay = &metav1.Duration{Duration: preemptionDelay}
	}
	pool.Spec.Allow = []v1alpha1.AllowRule{{Addresses: c.VIPs, RealServers: c.RealServers}}
	return pool
}

// Origin returns the origin of a result that is measured now.
func (r *Rig) Origin() Origin {
	return Origin{At: time.Now().Format(time.RFC3339), Commit: r.commit, Machine: r.machine}
}

// Step runs the benchmark's runner in the guest, and decodes its JSON output unless result is nil.
func (r *Rig) Step(ctx context.Context, result any, args ...string) error {
	out, err := r.Output(ctx, append([]string{programs.Runner}, args...)...)
	if err != nil || result == nil {
		return err
	}
	if err := json.Unmarshal([]byte(out), result); err != nil {
		return fmt.Errorf("decoding the result of step %s: %w", args[0], err)
	}
	return nil
}

// SaveLogs writes the end of each log in the guest to one file.
func (r *Rig) SaveLogs(ctx context.Context, file string) error {
	text, err := r.Output(ctx, "sh", "-c", "cd "+network.LogDir+" && tail -n 3000 *.log")
	if err != nil {
		return err
	}
	return WriteFile(file, []byte(text))
}

func (r *Rig) describe(ctx context.Context) (string, error) {
	hostInfo, hostErr := os.ReadFile("/proc/cpuinfo")
	guestInfo, guestErr := r.Output(ctx, "cat", "/proc/cpuinfo")
	release, releaseErr := r.Output(ctx, "uname", "-r")
	return describe(string(hostInfo), runtime.NumCPU(), guestInfo, strings.TrimSpace(release)), errors.Join(hostErr, guestErr, releaseErr)
}

// describe summarizes the hardware, given /proc/cpuinfo of the host and of the guest. Result files
// store the text, so a new wording makes a resumed run look as if it had used two machines.
func describe(hostInfo string, cores int, guestInfo, release string) string {
	guestModels, accelerator := cpuModels(guestInfo), "KVM"
	if len(guestModels) > 0 && strings.Contains(guestModels[0], "TCG") {
		accelerator = "software emulation"
	}
	return fmt.Sprintf("%s, %d cores; %d-CPU guest by %s, kernel %s", cpuModel(hostInfo), cores, len(guestModels), accelerator, release)
}

// NativeOrigin returns the origin of a result that is measured now on the native rig.
func NativeOrigin(commit string) (Origin, error) {
	info, infoErr := os.ReadFile("/proc/cpuinfo")
	release, releaseErr := os.ReadFile("/proc/sys/kernel/osrelease")
	number, _, _ := strings.Cut(strings.TrimSpace(string(release)), "-")
	hardware := fmt.Sprintf("%s, %d cores; no emulation, kernel %s", cpuModel(string(info)), runtime.NumCPU(), number)
	return Origin{At: time.Now().Format(time.RFC3339), Commit: commit, Machine: hardware}, errors.Join(infoErr, releaseErr)
}

func cpuModel(cpuinfo string) string {
	if models := cpuModels(cpuinfo); len(models) > 0 {
		return models[0]
	}
	return "an unknown processor"
}

func cpuModels(cpuinfo string) []string {
	var models []string
	for line := range strings.Lines(cpuinfo) {
		if key, value, found := strings.Cut(line, ":"); found && strings.TrimSpace(key) == "model name" {
			models = append(models, strings.TrimSpace(value))
		}
	}
	return models
}
