package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/demo/plan"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// introduction says what there is to see.
const introduction = `This shows lvs-operator at work: two directors, two web servers and a client, in one
virtual machine with a real IPVS kernel, beside a real Kubernetes API server. Nothing
of it is left when it ends.

`

// parts are what the set-up is made of.
type parts struct {
	scratch     string
	assets      string
	kernel      machine.Kernel
	accelerator guest.Accelerator
}

// show checks the machine, builds what is missing, starts everything, and tells the
// story. Whatever happens, all of it is gone afterwards.
func show(ctx context.Context, o options, out io.Writer) (err error) {
	tools, err := toolchain.New(out)
	if err != nil {
		return err
	}
	if err := introduce(ctx, tools, out); err != nil {
		return err
	}
	began := time.Now()
	scratch, err := os.MkdirTemp("", "lvs-demo-")
	if err != nil {
		return fmt.Errorf("making a scratch folder: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	ready, err := prepare(ctx, tools, scratch)
	if err != nil {
		return err
	}
	api, err := startAPIServer(ready.assets, filepath.Join(tools.Root, "config", "crd"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, api.stop()) }()
	s, err := newStory(filepath.Join(tools.Root, "README.md"), o.out, out)
	if err != nil {
		return err
	}
	running, end := context.WithCancel(ctx)
	defer end()
	defer os.RemoveAll(portFile(o.out))
	if err := s.start(running, api, ready); err != nil {
		return err
	}
	fmt.Fprintf(out, "Everything runs after %s.\n", time.Since(began).Round(time.Second))
	if err := s.play(ctx); err != nil {
		return err
	}
	if o.keep {
		s.lookAround()
		<-ctx.Done()
	}
	return nil
}

// introduce says what is about to happen, or what the machine lacks for it.
func introduce(ctx context.Context, tools *toolchain.Toolchain, out io.Writer) error {
	built, err := tools.Built(ctx, "kube-api")
	if err != nil {
		return err
	}
	have, err := look(string(tools.Cache), built)
	if err != nil {
		return err
	}
	if err := have.check(); err != nil {
		return fmt.Errorf("the demo cannot run here:\n%w", err)
	}
	fmt.Fprint(out, introduction)
	if !built {
		fmt.Fprintf(out, "The first time the API server is built from source: about 10 minutes on 2 cores; here are %d.\n", have.cores)
	}
	return nil
}

// prepare gets everything that is the same each time. The guest's parts wait for the network
// and for a trial boot, so they are fetched while the API server is compiled.
func prepare(ctx context.Context, tools *toolchain.Toolchain, scratch string) (parts, error) {
	p := parts{scratch: scratch}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		if err := machine.Install(ctx, tools.Progress, needs()...); err != nil {
			return err
		}
		if p.kernel, err = machine.DebianKernel(ctx, tools.Cache, tools.Progress); err != nil {
			return err
		}
		p.accelerator, err = guest.ChooseAccelerator(ctx, guest.Auto, tools.Cache, p.kernel, tools.Progress)
		return err
	})
	group.Go(func() (err error) {
		if p.assets, err = tools.Assets(ctx); err != nil {
			return err
		}
		return buildPrograms(ctx, tools, scratch)
	})
	err := group.Wait()
	return p, err
}

// start starts the virtual machine and what runs in it; it ends with ctx.
func (s *story) start(ctx context.Context, api *apiServer, p parts) error {
	s.api = api
	if err := errors.Join(api.writeKubeconfig(filepath.Join(s.dir, "kubeconfig")), linkKubectl(p.assets, s.dir)); err != nil {
		return err
	}
	if err := errors.Join(api.addDirectors(ctx), api.addPool(ctx)); err != nil {
		return err
	}
	kubeconfig, err := api.directorsKubeconfig()
	if err != nil {
		return err
	}
	initrd, err := writeInitrd(p.scratch, p.kernel, kubeconfig, api.port)
	if err != nil {
		return err
	}
	if s.vm, err = boot(ctx, p.scratch, initrd, p.kernel, p.accelerator); err != nil {
		return err
	}
	if err := os.WriteFile(portFile(s.dir), []byte(s.vm.port), 0o600); err != nil {
		return fmt.Errorf("recording the virtual machine: %w", err)
	}
	return s.vm.do(ctx, plan.StartCommand, plan.RS1, plan.RS2, plan.Director1, plan.Director2)
}

// linkKubectl puts kubectl beside its kubeconfig.
func linkKubectl(assets, dir string) error {
	link := filepath.Join(dir, "kubectl")
	if err := os.RemoveAll(link); err != nil {
		return fmt.Errorf("linking kubectl: %w", err)
	}
	if err := os.Symlink(filepath.Join(assets, "kubectl"), link); err != nil {
		return fmt.Errorf("linking kubectl: %w", err)
	}
	return nil
}

// lookAround tells how to use what is there.
func (s *story) lookAround() {
	s.say(`
Everything stays up until you press Ctrl-C. In another terminal, from this folder:

  export KUBECONFIG=%[1]s/kubeconfig PATH=$PWD/%[1]s:$PATH
  kubectl get virtualservers,directors
  kubectl edit virtualserver %[2]s
  go run ./hack/demo on client wget -qO- http://%[3]s/
  go run ./hack/demo on director1 cat /proc/net/ip_vs
  go run ./hack/demo on director1 ip address`, s.dir, s.served.Name, plan.VIP)
}
