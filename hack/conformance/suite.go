package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// suite is the e2e.test program and the lab under test.
type suite struct {
	program, agnhost, kubectl string
	logs                      string
	out                       io.Writer

	lab        *cluster.Lab
	kubeconfig string
}

// newSuite builds the programs.
func newSuite(ctx context.Context, logs string, out io.Writer) (*suite, error) {
	tools, err := toolchain.New(out)
	if err != nil {
		return nil, err
	}
	s := &suite{logs: logs, out: out}
	for name, path := range map[string]*string{"e2e.test": &s.program, "agnhost": &s.agnhost, "kubectl": &s.kubectl} {
		if *path, err = tools.Ensure(ctx, name); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(logs, 0o755); err != nil {
		return nil, fmt.Errorf("creating the log directory: %w", err)
	}
	return s, nil
}

// list returns the specs that e2e.test contains.
func (s *suite) list(ctx context.Context) ([]spec, error) {
	report := filepath.Join(s.logs, "list.json")
	if _, err := machine.Run(ctx, "", s.program, "--ginkgo.dry-run", "--ginkgo.focus-file="+source, "--ginkgo.json-report="+report); err != nil {
		return nil, fmt.Errorf("listing the specs: %w", err)
	}
	return readReport(report)
}

// image returns the newest agnhost image that e2e.test lists.
func (s *suite) image(ctx context.Context) (string, error) {
	listed, err := machine.Run(ctx, "", s.program, "--list-images")
	if err != nil {
		return "", fmt.Errorf("listing the images: %w", err)
	}
	images := slices.DeleteFunc(strings.Fields(listed), func(image string) bool { return !strings.Contains(image, "/e2e-test-images/agnhost:") })
	if len(images) == 0 {
		return "", errors.New("e2e.test lists no image of agnhost")
	}
	return slices.Max(images), nil
}

// prepare starts a new lab and installs the chart with an address range.
func (s *suite) prepare(ctx context.Context, name string) error {
	image, err := s.image(ctx)
	if err != nil {
		return err
	}
	if err := cluster.Down(ctx, name); err != nil {
		return err
	}
	// Each additional node adds five minutes to the rolling updates.
	config := cluster.Defaults(name)
	config.Workers, config.MemoryMiB, config.DNS = 0, 2560, true
	if s.lab, err = cluster.Up(ctx, config, s.out); err != nil {
		return err
	}
	deployment, err := deploy.New(ctx, s.lab, s.out)
	if err != nil {
		return err
	}
	fmt.Fprintln(s.out, "loading agnhost and installing the chart")
	if err := deployment.Agnhost(ctx, s.logs, s.agnhost, image); err != nil {
		return err
	}
	if err := deployment.Install(ctx, "range=192.168.11.230-192.168.11.249"); err != nil {
		return err
	}
	if err := serveDNS(ctx, s.lab); err != nil {
		return err
	}
	return errors.Join(s.limitClient(ctx), s.connectClient(ctx))
}

// limitClient shapes the client's SYNs to 10 a second. Two specs send requests back to back, which
// would leave emulated nodes no CPU time to start pods. The limit applies equally to requests that
// fail.
func (s *suite) limitClient(ctx context.Context) error {
	for _, command := range []string{
		"tc qdisc add dev eth0 root handle 1: htb",
		"tc class add dev eth0 parent 1: classid 1:1 htb rate 6kbit quantum 1500",
		"tc filter add dev eth0 parent 1: protocol ip u32 match ip protocol 6 0xff match u8 0x02 0x12 at 33 flowid 1:1",
	} {
		if _, err := s.lab.Output(ctx, cluster.Client, strings.Fields(command)...); err != nil {
			return fmt.Errorf("limiting the client's connections: %w", err)
		}
	}
	return nil
}

// connectClient lets e2e.test run on the lab's client. One spec needs a client outside the nodes'
// /16.
func (s *suite) connectClient(ctx context.Context) error {
	server, err := s.lab.ConnectClient(ctx)
	if err != nil {
		return err
	}
	config, err := clientcmd.LoadFromFile(s.lab.Kubeconfig())
	if err != nil {
		return fmt.Errorf("reading the lab's kubeconfig: %w", err)
	}
	for _, of := range config.Clusters {
		of.Server = server
	}
	s.kubeconfig = s.lab.Kubeconfig() + ".client"
	if err := clientcmd.WriteToFile(*config, s.kubeconfig); err != nil {
		return fmt.Errorf("writing the client's kubeconfig: %w", err)
	}
	return nil
}

// runAll replaces each spec with its result. The finalizer spec only waits, so it runs alongside
// all others. The rolling updates run before the rest: their pods become Ready before they listen,
// and a busy node widens that gap.
func (s *suite) runAll(ctx context.Context, specs []spec, parallel int) error {
	fmt.Fprintf(s.out, "running %d specs, %d at once; their logs are in %s\n", len(specs), parallel, s.logs)
	listed := slices.Clone(specs)
	begin := func(matches func(spec) bool) *errgroup.Group {
		var group errgroup.Group
		group.SetLimit(parallel)
		for i, of := range listed {
			if matches(of) {
				group.Go(func() (err error) {
					specs[i], err = s.run(ctx, of)
					return err
				})
			}
		}
		return &group
	}
	waiting := begin(spec.needsFinalizer)
	err := begin(spec.isRollingUpdate).Wait()
	others := begin(func(of spec) bool { return !of.needsFinalizer() && !of.isRollingUpdate() })
	return errors.Join(err, others.Wait(), waiting.Wait())
}

// file returns the path of a spec's output file, which is named after its line number.
func (s *suite) file(of spec, extension string) string {
	return filepath.Join(s.logs, strconv.Itoa(of.line())+extension)
}

// run runs one spec in a separate process. A failed spec is not an error.
func (s *suite) run(ctx context.Context, of spec) (spec, error) {
	report := s.file(of, ".json")
	log, err := os.Create(s.file(of, ".log"))
	if err = errors.Join(err, os.RemoveAll(report)); err != nil {
		return of, fmt.Errorf("creating the output files of a spec: %w", err)
	}
	_, err = s.lab.Exec(ctx, cluster.Client, []string{
		s.program, "--provider=skeleton", "--kubeconfig=" + s.kubeconfig, "--kubectl-path=" + s.kubectl,
		"--ginkgo.focus=LoadBalancers", // Without a focus the suite skips the specs of all features.
		"--ginkgo.v", "--ginkgo.no-color", "--ginkgo.silence-skips", "--ginkgo.timeout=40m",
		fmt.Sprintf("--ginkgo.focus-file=%s:%d", source, of.line()), "--ginkgo.json-report=" + report,
	}, wire.Streams{Stdout: log, Stderr: log})
	if err = errors.Join(err, log.Close()); err != nil {
		return of, err
	}
	all, err := readReport(report)
	i := slices.IndexFunc(all, func(other spec) bool { return other.line() == of.line() })
	if i < 0 {
		return of, errors.Join(err, fmt.Errorf("%s did not run; see %s", of.name(), log.Name()))
	}
	fmt.Fprintf(s.out, "%-8s %6s  %s\n", all[i].State, all[i].RunTime.Round(time.Second), of.name())
	return all[i], nil
}
