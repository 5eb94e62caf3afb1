// Command cluster demonstrates the operator on a Kubernetes cluster in the lab, with external hosts
// and with pods as real servers. It shows what a client sees when real servers, pods and directors
// fail and recover. The steps are listed in stage.go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

// options holds the command-line flags.
type options struct {
	keep      bool
	name      string
	out       string
	agreement string
}

func run(ctx context.Context, args []string) int {
	var o options
	flags := pflag.NewFlagSet("demo-cluster", pflag.ContinueOnError)
	flags.BoolVar(&o.keep, "keep", false, "leave the lab running at the end")
	flags.StringVar(&o.name, "name", "lvs", "name of the lab")
	flags.StringVar(&o.out, "out", "out/demo-cluster.json", "output file for the measurements")
	flags.StringVar(&o.agreement, "agreement", "out/demo-cluster-agreement.json", "output file for the comparison of the Lease with the statuses")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			return 0
		}
		fmt.Fprintln(os.Stderr, "demo-cluster:", err)
		return 2
	}
	if err := runDemo(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "demo-cluster:", err)
		return 1
	}
	return 0
}

// runDemo runs all steps. Unless --keep is set, it removes the lab at the end, even after a
// failure.
func runDemo(ctx context.Context, o options, out io.Writer) (err error) {
	config := cluster.Defaults(o.name)
	// Most clusters have routed pods.
	config.Directors, config.Workers, config.Pods = 2, 1, []cluster.PodNetwork{cluster.PodsRouted}
	lab, err := cluster.Up(ctx, config, out)
	if err != nil {
		return err
	}
	defer func() {
		if o.keep {
			return
		}
		fmt.Fprintln(out, "\nRemoving the lab (KEEP=1 keeps it).")
		err = errors.Join(err, cluster.Down(context.WithoutCancel(ctx), o.name))
	}()
	d, err := deploy.New(ctx, lab, out)
	if err != nil {
		return err
	}
	s, err := newStage(ctx, d, out)
	if err != nil {
		return err
	}
	stopSampling := s.watchAgreement(ctx)
	steps, err := s.runSteps(ctx)
	report := stopSampling()
	if len(steps) > 0 {
		err = errors.Join(err, writeJSON(o.out, steps), writeJSON(o.agreement, report))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s.\n", report)
	s.printHints(lab.Kubeconfig())
	fmt.Fprintf(out, "\nThe measurements are in %s and %s.\n", o.out, o.agreement)
	if err := report.Err(); err != nil {
		return fmt.Errorf("the Lease and the statuses disagreed: %w", err)
	}
	return nil
}

// writeJSON writes measurements to a file.
func writeJSON(path string, measured any) error {
	text, err := json.MarshalIndent(measured, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the measurements: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("creating the directory of %s: %w", path, err)
	}
	if err := os.WriteFile(path, append(text, '\n'), 0o644); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

func milliseconds(d time.Duration) *int64 {
	ms := d.Milliseconds()
	return &ms
}
