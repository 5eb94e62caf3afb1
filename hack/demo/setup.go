package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/hack/demo/requirements"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

const (
	// examplePage has the VirtualServer that the demo applies.
	examplePage = "docs/guides/virtual-servers.md"
	// vip is the address of that VirtualServer.
	vip = "192.168.11.200"
	// minRate and maxRate bound the number of connections a second. All hosts share two CPUs, which are often emulated.
	minRate, maxRate = 5, 20
	// preemptionDelay is how long a restarted director synchronizes connections before it may take over.
	preemptionDelay = 2 * time.Second

	guestProgram = network.BinDir + "/guest"
)

const introduction = `This shows lvs-operator at work: two directors, two web servers and a client, in one
virtual machine with a real IPVS kernel, beside a real Kubernetes API server. Everything
is removed when it ends.

`

// runDemo checks this machine, starts a rig, plays the events and stops the rig.
func runDemo(ctx context.Context, o options, out io.Writer) (err error) {
	tools, err := toolchain.New(out)
	if err != nil {
		return err
	}
	if err := introduce(ctx, tools, out); err != nil {
		return err
	}
	d, err := newDemo(filepath.Join(tools.Root, examplePage), o.out, out)
	if err != nil {
		return err
	}
	began := time.Now()
	d.rig, err = rig.Start(ctx, rig.Config{
		Commands: []string{"director", "realserver"}, Tools: []string{"./hack/demo/guest", "./hack/lab/responder"},
		MemoryMiB: 1024, Env: rig.EmulationEnv(), Progress: out,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.rig.Close(), os.RemoveAll(rigLink(o.out))) }()
	if err := d.start(ctx); err != nil {
		return err
	}
	fmt.Fprintf(out, "Everything is running after %s.\n", time.Since(began).Round(time.Second))
	if err := d.play(ctx); err != nil {
		return err
	}
	if !o.keep {
		return nil
	}
	plugin, err := filepath.Abs(filepath.Join(d.dir, "kubectl-lvs"))
	if err == nil {
		err = tools.Own(ctx, "./cmd/kubectl-lvs", plugin)
	}
	if err != nil {
		return err
	}
	d.printHints()
	<-ctx.Done()
	return nil
}

// introduce prints what is about to happen, or returns what this machine lacks.
func introduce(ctx context.Context, tools *toolchain.Toolchain, out io.Writer) error {
	compiles, err := requirements.Check(ctx, tools)
	if err != nil {
		return err
	}
	fmt.Fprint(out, introduction)
	if compiles {
		fmt.Fprintf(out, "The first run builds the API server from source, which takes 3 to 10 minutes on 2 cores. This machine has %d.\n", runtime.NumCPU())
		fmt.Fprintln(out, "To skip that, install micromamba, or set KUBEBUILDER_ASSETS to a directory with etcd, kube-apiserver and kubectl.")
	}
	return nil
}

// start creates the pool and its nodes, links the files that users need, and starts the programs.
func (d *demo) start(ctx context.Context) error {
	err := os.MkdirAll(d.dir, 0o755)
	for link, target := range map[string]string{
		filepath.Join(d.dir, "kubectl"): d.rig.Kubectl, filepath.Join(d.dir, "kubeconfig"): d.rig.Kubeconfig(), rigLink(d.dir): d.rig.Dir,
	} {
		err = errors.Join(err, os.RemoveAll(link), os.Symlink(target, link))
	}
	if err != nil {
		return err
	}
	pool := objects.Pool()
	pool.Spec.Election.Preemption.Delay = &metav1.Duration{Duration: preemptionDelay}
	if err := errors.Join(d.rig.API.AddDirectors(ctx, network.Director(1), network.Director(2)), d.rig.API.Create(ctx, pool)); err != nil {
		return err
	}
	if err := d.guest(ctx, "up", vip); err != nil {
		return err
	}
	return d.startDirectors(ctx)
}

func (d *demo) startDirectors(ctx context.Context) error {
	began := time.Now()
	if err := errors.Join(d.guest(ctx, "start", network.Director1), d.guest(ctx, "start", network.Director2)); err != nil {
		return err
	}
	if _, _, err := d.awaitPair(ctx); err != nil {
		return fmt.Errorf("%w\n%s", err, d.logs(ctx))
	}
	d.printf("One director is active and the other can take over, %.1f s after their start.", time.Since(began).Seconds())
	return nil
}

// guest runs a command of hack/demo/guest.
func (d *demo) guest(ctx context.Context, command, subject string) error {
	_, err := d.rig.Output(ctx, guestProgram, command, subject)
	return err
}

// logs returns the last lines that the programs in the guest wrote.
func (d *demo) logs(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	text, err := d.rig.Output(ctx, "sh", "-c", "cd "+network.LogDir+" && tail -n 15 *.log")
	if err != nil {
		return d.rig.Console()
	}
	return text
}

func (d *demo) printHints() {
	d.printf(`
Everything keeps running until you press Ctrl-C. In another terminal, from this directory:

  export KUBECONFIG=%[1]s/kubeconfig PATH=$PWD/%[1]s:$PATH
  kubectl lvs dashboard        # prints the address to open in a browser
  kubectl lvs why %[3]s
  kubectl get virtualservers.lvs-operator.io,directors.lvs-operator.io
  kubectl edit virtualservers.lvs-operator.io %[2]s
  go run ./hack/demo on client curl -s http://%[3]s/
  go run ./hack/demo on director1 ipvsadm -Ln
  go run ./hack/demo on director1 ip address`, d.dir, d.virtualServer.Name, vip)
}
