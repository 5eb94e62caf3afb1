// Command datapath counts the instructions that a packet and a connection cost in lvs-operator, bare
// IPVS, keepalived, kube-proxy and HAProxy. Package plan lists the paths and workloads.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const usage = `datapath compares the cost of forwarding with that of other load balancers. It counts the instructions of an
emulated CPU, so other programs on this machine do not affect the results.

Usage:
  datapath [flags]

To find out where a director spends its instructions:
  datapath --vips 1 --paths dr --profile
`

const (
	// syncConnections and profilePackets are the loads for the sync daemons and for a profile.
	syncConnections, profilePackets = "2000", "20000"
	// syncPath has a standby that receives its connections.
	syncPath = "dr"
	logFile  = "out/bench/datapath.log"
)

type options struct {
	vips    []int
	paths   []string
	rounds  int
	profile bool
	source  string
	docs    string
}

func main() { harness.Command[options]{Name: "datapath", Parse: parse, Measure: compare}.Main() }

func parse(args []string, help io.Writer) (options, error) {
	var o options
	names := namesOf(plan.Paths())
	flags := harness.NewFlags(usage, help)
	flags.IntSliceVar(&o.vips, "vips", []int{1, 2000}, "numbers of VIPs")
	flags.StringSliceVar(&o.paths, "paths", names, "paths to measure; "+plan.Bare+" is always included")
	flags.IntVar(&o.rounds, "rounds", 3, "rounds per path and workload")
	flags.BoolVar(&o.profile, "profile", false, "print the kernel functions in which each path spends a UDP packet's instructions")
	flags.StringVar(&o.source, "source", "", "checkout whose director and agent are measured (default: the current one)")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to write the tables into")
	err := flags.Parse(args)
	switch {
	case err != nil:
		return o, err
	case o.rounds < 1:
		return o, fmt.Errorf("--rounds %d: must be at least 1", o.rounds)
	case len(o.vips) == 0 || slices.Min(o.vips) < 1 || slices.Max(o.vips) > plan.MaxVIPs:
		return o, fmt.Errorf("--vips %v: must be between 1 and %d", o.vips, plan.MaxVIPs)
	}
	// Each table is built by adding objects to the previous one.
	slices.Sort(o.vips)
	for _, name := range o.paths {
		o.paths = append(o.paths, plan.BaselineOf(name))
	}
	o.paths, err = harness.Select("paths", append(o.paths, plan.Bare), names)
	if inCluster := len(plan.Select(o.selected(), true)); err == nil && o.profile && inCluster > 0 && inCluster < len(o.paths)-1 {
		err = errors.New("--profile: select only paths in the cluster, or only others, with --paths")
	}
	return o, err
}

func (o options) selected() []plan.Path {
	return slices.DeleteFunc(plan.Paths(), func(p plan.Path) bool { return !slices.Contains(o.paths, p.Name) })
}

func (o options) rigConfig(ctx context.Context, out io.Writer) (harness.Config, error) {
	config := harness.Config{
		Source: o.source, Commands: []string{"realserver"}, Tools: []string{"./hack/bench/datapath/runner"},
		Debian: []programs.Debian{programs.Keepalived, programs.HAProxy}, MemoryMiB: 3072, CountInstructions: true,
		Directors: []network.Host{plan.Director, plan.DirectorWithAgent},
		VIPs:      []v1alpha1.AddressRange{plan.VIPs4, plan.VIPs6}, RealServers: []v1alpha1.AddressRange{"192.168.11.0/24", "fd00:11::/64"},
	}
	if o.profile {
		config.Debian = append(config.Debian, programs.Perf)
	}
	if len(plan.Select(o.selected(), true)) == 0 {
		return config, nil
	}
	tools, err := toolchain.New(out)
	if err != nil {
		return config, err
	}
	proxy, err := tools.Ensure(ctx, "kube-proxy")
	config.Files = map[string]string{"kube-proxy": proxy}
	return config, err
}

func compare(ctx context.Context, o options, out io.Writer) error {
	config, err := o.rigConfig(ctx, out)
	if err != nil {
		return err
	}
	return harness.WithRig(ctx, config, out, func(rig *harness.Rig) error {
		text, err := measure(ctx, rig, o, out)
		if err != nil {
			return errors.Join(fmt.Errorf("%w\nThe logs are in %s", err, logFile), rig.SaveLogs(ctx, logFile))
		}
		fmt.Fprint(out, "\n", text)
		if o.profile {
			err = profile(ctx, rig, o.selected(), out)
		}
		if o.docs != "" {
			err = errors.Join(err, harness.BenchmarkSection("datapath", "bench-datapath").Write(o.docs, text))
		}
		return err
	})
}

// measure returns the results as Markdown.
func measure(ctx context.Context, rig *harness.Rig, o options, out io.Writer) (string, error) {
	if err := createObjects(ctx, rig.API); err != nil {
		return "", err
	}
	origin, _ := harness.Summarize(rig.Origin())
	parts := []string{origin + "\n"}
	for _, vips := range o.vips {
		if vips > 1 {
			// The load balancers with NAT have no idle VIPs.
			o.paths = slices.DeleteFunc(slices.Clone(o.paths), func(name string) bool { return plan.BaselineOf(name) == plan.BareNAT })
		}
		fmt.Fprintf(out, "programming %s\n", countVIPs(vips))
		if err := errors.Join(rig.API.DeleteDirectorState(ctx), createIdleVIPs(ctx, rig.API, vips)); err != nil {
			return "", err
		}
		if err := rig.Step(ctx, nil, append([]string{"up", strconv.Itoa(vips)}, o.paths...)...); err != nil {
			return "", err
		}
		measured, err := samplePaths(ctx, rig, o)
		if err != nil {
			return "", err
		}
		parts = append(parts, measured.table(vips, o.selected()))
	}
	if slices.Contains(o.paths, syncPath) {
		var cost plan.SyncCost
		if err := rig.Step(ctx, &cost, "sync", syncConnections, syncPath); err != nil {
			return "", err
		}
		parts = append(parts, fmt.Sprintf(
			"The kernel threads of connection sync add %d instructions per connection on the active director, and %d on each standby.\n", cost.Sender, cost.Receiver))
	}
	return strings.Join(parts, "\n"), nil
}

// samplePaths measures the paths without kube-proxy, and then those in the cluster.
func samplePaths(ctx context.Context, rig *harness.Rig, o options) (samples, error) {
	var alone, inCluster samples
	step := []string{"measure", strconv.Itoa(o.rounds)}
	if err := rig.Step(ctx, &alone, slices.Concat(step, namesOf(plan.Select(o.selected(), false)))...); err != nil {
		return nil, err
	}
	names := namesOf(plan.Select(o.selected(), true))
	if len(names) == 0 {
		return alone, nil
	}
	if err := rig.Step(ctx, nil, "join"); err != nil {
		return nil, err
	}
	err := rig.Step(ctx, &inCluster, slices.Concat(step, names)...)
	return append(alone, inCluster...), err
}

func namesOf(paths []plan.Path) (names []string) {
	for _, path := range paths {
		names = append(names, path.Name)
	}
	return names
}

// profile prints perf's report for each path. With one sample per profilePackets instructions, a
// function's number of samples equals its instructions per packet.
func profile(ctx context.Context, rig *harness.Rig, paths []plan.Path, out io.Writer) error {
	script := fmt.Sprintf(`cd /run && $%s record -o perf.data -qBN -e cpu-clock -c %s %s flood %[2]s "$0" &&
		$%[1]s report -i perf.data -q --stdio -F sample,sym | head -n 40`, programs.Perf.Env(), profilePackets, programs.Runner)
	for _, path := range slices.DeleteFunc(paths, func(p plan.Path) bool { return p.TCPOnly }) {
		report, err := rig.Output(ctx, "sh", "-c", script, path.Name)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "\nApproximate instructions per UDP packet on path %s, including client and server:\n%s", path.Name, report)
	}
	return nil
}
