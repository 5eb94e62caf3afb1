// Command kerneltest runs tests that need root and a kernel with IPVS. It boots a guest with
// Debian's kernel, unless it runs as root on a host whose kernel has IPVS.
//
//	go run ./hack/kerneltest [-run REGEXP] [-v] PACKAGE...
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// errTests means that tests failed. The printed report names them.
var errTests = errors.New("tests failed")

type options struct {
	packages    []string
	prepare     bool
	run, bench  string
	skip        string
	verbose     bool
	race        bool
	count       int
	where       string
	kernel      machine.Choice
	accelerator guest.Accelerator
	memoryMiB   int
	cpus        int
	timeout     time.Duration
}

func main() {
	opts, err := parse(os.Args[1:], os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "kerneltest:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = run(ctx, opts, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "kerneltest:", err)
		os.Exit(1)
	}
}

func parse(args []string, usage io.Writer) (options, error) {
	var opts options
	flags := flag.NewFlagSet("kerneltest", flag.ContinueOnError)
	// The flag package would print its own message and the whole usage.
	flags.SetOutput(io.Discard)
	flags.StringVar(&opts.run, "run", "", "run only the tests that match this `regexp`")
	flags.StringVar(&opts.skip, "skip", "", "omit the top-level tests that match this `regexp`")
	flags.StringVar(&opts.bench, "bench", "", "run the benchmarks that match this `regexp`, and no tests")
	flags.BoolVar(&opts.verbose, "v", false, "stream the output of all tests, including those that pass")
	flags.BoolVar(&opts.race, "race", false, "enable the race detector (links statically with cgo)")
	flags.IntVar(&opts.count, "count", 1, "run each test `n` times")
	flags.StringVar(&opts.where, "in", "auto", "where to run: guest, host or auto (host if it has IPVS and the user is root)")
	kernel := flags.String("kernel", string(machine.DefaultChoice()), "guest kernel: "+machine.Choices)
	accelerator := flags.String("accelerator", string(guest.Auto), "QEMU accelerator: kvm, tcg or auto (KVM if a trial boot succeeds)")
	flags.IntVar(&opts.memoryMiB, "memory", 2048, "the guest's memory in `MiB`")
	flags.IntVar(&opts.cpus, "cpus", 0, "number of guest CPUs; 0 chooses the fastest for the accelerator")
	flags.DurationVar(&opts.timeout, "timeout", 10*time.Minute, "stop the guest after this time")
	flags.BoolVar(&opts.prepare, "prepare", false, "run no tests, but install what they need while running the arguments as a command")
	err := flags.Parse(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(usage, "usage: kerneltest [flags] PACKAGE...")
		flags.SetOutput(usage)
		flags.PrintDefaults()
		return opts, err
	}
	if err != nil {
		return opts, err
	}
	opts.packages = flags.Args()
	if len(opts.packages) == 0 {
		return opts, errors.New("name the packages to test, such as ./internal/kernel")
	}
	if opts.where != "auto" && opts.where != "guest" && opts.where != "host" {
		return opts, fmt.Errorf("-in %q: use auto, guest or host", opts.where)
	}
	if opts.kernel, err = machine.ParseChoice(*kernel); err != nil {
		return opts, fmt.Errorf("-kernel: %w", err)
	}
	if opts.kernel != machine.Stable && opts.where == "host" {
		return opts, fmt.Errorf("-kernel %s needs a guest and cannot be used with -in host", opts.kernel)
	}
	opts.accelerator, err = guest.ParseAccelerator(*accelerator)
	return opts, err
}

func run(ctx context.Context, opts options, out io.Writer) error {
	if opts.prepare {
		return machine.During(ctx, opts.packages, func(ctx context.Context) error { return prepareMachine(ctx, opts) })
	}
	scratch, err := os.MkdirTemp("", "lvs-kerneltest-")
	if err != nil {
		return fmt.Errorf("creating a temporary directory: %w", err)
	}
	defer os.RemoveAll(scratch)
	ctx, cancel := context.WithTimeout(ctx, opts.timeout)
	defer cancel()
	binaries, err := compile(ctx, opts, scratch)
	if err != nil {
		return err
	}
	results := newResults(binaries, opts, out)
	var failures error
	for _, batch := range batches(binaries) {
		if !binaries[batch[0]].ownGuest && opts.kernel == machine.Stable && useHost(opts.where) {
			fmt.Fprintln(out, "kerneltest: this host's kernel has IPVS; running in network namespaces without a guest")
			err = runOnHost(ctx, batch, results)
		} else {
			err = runInGuest(ctx, opts, batch, scratch, results)
		}
		failures = errors.Join(failures, err)
	}
	return errors.Join(failures, results.close())
}

// batches groups the indexes of the binaries by the kernel that they run on.
func batches(binaries []testBinary) [][]int {
	var shared []int
	var all [][]int
	for i, binary := range binaries {
		if binary.ownGuest {
			all = append(all, []int{i})
		} else {
			shared = append(shared, i)
		}
	}
	if len(shared) > 0 {
		all = append(all, shared)
	}
	return all
}
