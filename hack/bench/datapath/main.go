// Command datapath counts the instructions that a packet and a connection cost in lvs-operator, bare
// IPVS, keepalived, kube-proxy and HAProxy. Package plan lists the paths and workloads.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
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
	syncConnections, profilePackets = "2000", "10000"
	// syncPath has a standby that receives its connections.
	syncPath = "dr"
	logFile  = "out/bench/datapath.log"
)

type options struct {
	vips     []int
	paths    []string
	rounds   int
	profile  string
	worst    bool
	http     bool
	egress   bool
	ranges   bool
	source   string
	baseline string
	docs     string
}

func main() { harness.Command[options]{Name: "datapath", Parse: parse, Measure: compare}.Main() }

func parse(args []string, help io.Writer) (options, error) {
	var o options
	names := namesOf(plan.Paths())
	flags := harness.NewFlags(usage, help)
	flags.IntSliceVar(&o.vips, "vips", []int{1, 2000}, "numbers of VIPs")
	flags.StringSliceVar(&o.paths, "paths", names, "paths to measure; "+plan.Bare+" is always included")
	flags.IntVar(&o.rounds, "rounds", 3, "rounds per path and workload")
	flags.BoolVar(&o.worst, "worst-cases", true, "with 1 VIP, also measure all misses and 10,000 flows")
	flags.StringVar(&o.profile, "profile", "", "print the kernel functions in which each path spends the instructions of a `workload`")
	flags.Lookup("profile").NoOptDefVal = string(plan.Datagram)
	flags.StringVar(&o.source, "source", "", "checkout whose director and agent are measured (default: the current one)")
	flags.StringVar(&o.baseline, "baseline", "", "checkout to measure first, for comparison")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to write the tables into")
	flags.BoolVar(&o.http, "http", false, "measure requests of wrk to nginx instead, with 1 VIP and by default on fewer paths")
	flags.BoolVar(&o.egress, "egress", false, "measure connections from a pod instead, with masquerading and from a VIP")
	flags.BoolVar(&o.ranges, "source-ranges", false, "measure VIPs with 1 and 255 source ranges instead")
	err := flags.Parse(args)
	o.applyMode(flags.Changed("paths"))
	switch {
	case err != nil:
		return o, err
	case o.profile != "" && !slices.Contains(plan.Workloads(), plan.Workload(o.profile)):
		return o, fmt.Errorf("--profile=%s: must be one of %q", o.profile, plan.Workloads())
	case o.ranges && (o.http || o.egress || o.docs != ""):
		return o, errors.New("--source-ranges cannot be combined with --http, --egress or --docs")
	case o.baseline != "" && o.docs != "":
		return o, errors.New("--baseline cannot be combined with --docs")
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
	return o, err
}

// applyMode sets the paths and the numbers of VIPs that the flag of a mode implies.
func (o *options) applyMode(explicitPaths bool) {
	if o.ranges {
		o.paths = nil
	}
	if o.egress {
		o.paths = []string{egressPath}
	}
	if o.http {
		o.vips = []int{1}
		if !explicitPaths {
			o.paths = plan.HTTPPaths()
		}
	}
}

func (o options) selected() []plan.Path {
	return slices.DeleteFunc(plan.Paths(), func(p plan.Path) bool { return !slices.Contains(o.paths, p.Name) })
}

func (o options) rigConfig(ctx context.Context, out io.Writer) (harness.Config, error) {
	config := harness.Config{
		Source: o.source, Commands: []string{"realserver"}, Tools: []string{"./hack/bench/datapath/runner"},
		Debian: []programs.Debian{programs.Keepalived, programs.HAProxy}, MemoryMiB: 3072, CountInstructions: true,
		Directors: plan.Directors(),
		VIPs:      []v1alpha1.AddressRange{plan.VIPs4, plan.VIPs6}, RealServers: []v1alpha1.AddressRange{"192.168.11.0/24", "fd00:11::/64"},
	}
	if o.http {
		config.Debian = append(config.Debian, programs.Nginx, programs.Wrk, programs.Ethtool)
	}
	if o.profile != "" {
		config.Debian = append(config.Debian, programs.Perf)
	}
	if len(plan.Select(o.selected(), true)) == 0 {
		return config, nil
	}
	tools, err := toolchain.New(out)
	if err != nil {
		return config, err
	}
	program, err := tools.KubeProxy(ctx)
	config.Files = map[string]string{"kube-proxy": program}
	return config, err
}

// compare measures each checkout in a guest of its own. Instruction counts do not depend on when they are taken.
func compare(ctx context.Context, o options, out io.Writer) error {
	if o.baseline != "" {
		before := o
		before.source = o.baseline
		if err := report(ctx, before, out); err != nil {
			return fmt.Errorf("measuring the baseline: %w", err)
		}
	}
	return report(ctx, o, out)
}

// report measures one checkout, and prints its tables.
func report(ctx context.Context, o options, out io.Writer) error {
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
		section := harness.BenchmarkSection("datapath", "bench-datapath")
		switch {
		case o.egress:
			section = harness.BenchmarkSection("egress", "bench-datapath")
		case o.http:
			section = harness.BenchmarkSection("http", "bench-http")
		}
		if o.docs != "" {
			err = section.Write(o.docs, text)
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
	if o.egress {
		table, err := measureEgress(ctx, rig, o.rounds)
		return origin + "\n\n" + table, err
	}
	if o.ranges {
		table, err := measureRanges(ctx, rig, o.rounds)
		return origin + "\n\n" + table, err
	}
	parts := []string{origin + "\n"}
	for _, vips := range o.vips {
		if vips > 1 {
			// The load balancers with NAT have no idle VIPs.
			o.paths = slices.DeleteFunc(slices.Clone(o.paths), func(name string) bool { return plan.BaselineOf(name) == plan.BareNAT })
		}
		fmt.Fprintf(out, "programming %s\n", countVIPs(vips))
		r := round{rig: rig, options: o, vips: vips, out: out}
		// The default path comes last, because the sync daemons are measured on it.
		for _, cached := range []bool{true, false} {
			paths := slices.DeleteFunc(o.selected(), func(p plan.Path) bool { return p.Cached != cached })
			if err := r.run(ctx, paths); err != nil {
				return "", err
			}
		}
		if o.http {
			return strings.Join(append(parts, r.http.tables(o.selected())), "\n"), nil
		}
		parts = append(parts, r.samples.table(vips, o.selected()))
		if o.worst && vips == 1 {
			parts = append(parts, r.samples.worstCaseTable(o.selected()))
		}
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

func namesOf(paths []plan.Path) (names []string) {
	for _, path := range paths {
		names = append(names, path.Name)
	}
	return names
}
