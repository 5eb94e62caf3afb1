// Package rig runs the operator's real programs without a Kubernetes cluster. A real API server
// runs on the developer's machine. Directors, agents, real servers, routers and clients are network
// namespaces in one QEMU guest, whose kernel has IPVS. The guest can reach nothing but the API server.
// In the native mode, namespaces of this machine take the guest's place.
//
// This package is the side outside the guest. Package network builds the hosts inside it, package
// objects stands in for kubelets, and package rigtest combines them for Go tests.
// docs/dev/rig.md shows how to write a scenario.
package rig

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// Config selects what a rig contains. All programs and files appear in network.BinDir.
type Config struct {
	// Product is the checkout that supplies Commands, the CRDs and the RBAC rules. The default is
	// the checkout of the working directory.
	Product string
	// Commands are directories below cmd/, such as "director".
	Commands []string
	// Tools are main packages of this checkout, such as "./hack/lab/responder".
	Tools []string
	// Files maps names in the guest to files or directories on this machine.
	Files map[string]string
	// Native runs the hosts on this machine's kernel, with IPVS in memory. It ignores the fields from Kernel to Env.
	Native bool
	// Kernel selects the guest's kernel. The default is machine.DefaultChoice.
	Kernel machine.Choice
	// MemoryMiB is the guest's memory. The default is 2048.
	MemoryMiB int
	// Systemd adds the disk SystemdDisk. The first use downloads its packages.
	Systemd bool
	// CoarseTimers trades timer resolution for CPU time in an emulated guest. Benchmarks leave it off.
	CoarseTimers bool
	// CountInstructions gives the guest one emulated CPU, on which an instruction takes a nanosecond.
	CountInstructions bool
	// VirtualTime is CountInstructions without waiting while the guest is idle. A slow or busy machine
	// then slows the guest's clock instead of starving its programs. It emulates even where KVM works.
	VirtualTime bool
	// Env is added to the environment of every program in the guest.
	Env map[string]string
	// Progress receives a line for each download and build.
	Progress io.Writer
}

// SystemdDisk is the guest's device with the image of rootfs.SystemdImage.
const SystemdDisk = "/dev/pmem2"

// EmulationEnv makes Go programs cheaper to emulate. Signals and page faults are what an emulated CPU
// is slowest at. Benchmarks leave Go's defaults alone.
func EmulationEnv() map[string]string {
	return map[string]string{"GODEBUG": "asyncpreemptoff=1", "GOGC": "400"}
}

// Rig is a running API server and guest.
type Rig struct {
	Guest
	// API is an administrator's client.
	API objects.Client
	// Kubectl is the path of a kubectl that matches the API server.
	Kubectl string

	apiServer *apiServer
	kubelet   *kubelet
	vm        *vm
}

// Start builds whatever is missing and starts a rig that has no hosts yet. The caller must Close it.
func Start(ctx context.Context, config Config) (_ *Rig, err error) {
	tools, err := toolchain.New(config.Progress)
	if err != nil {
		return nil, err
	}
	if config.Product, err = filepath.Abs(cmp.Or(config.Product, tools.Root)); err != nil {
		return nil, err
	}
	withKine, err := usesKine(os.Getenv("LVS_STORE"), config.Native)
	if err != nil {
		return nil, err
	}
	r := &Rig{}
	if r.Dir, err = os.MkdirTemp("", "lvs-rig-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	if r.apiServer, err = newAPIServer(ctx, r.Dir); err != nil {
		return nil, err
	}
	if r.kubelet, err = startKubelet(ctx, r.Guest); err != nil {
		return nil, err
	}
	group, starting := errgroup.WithContext(ctx)
	group.Go(func() error { return r.startAPI(starting, tools, config.Product, withKine) })
	group.Go(func() (err error) {
		if config.Native {
			r.vm, err = bootNative(starting, tools, config, &r.Guest, r.apiServer.nativeForwards())
			return err
		}
		r.vm, err = boot(starting, tools, config, r.Dir, r.apiServer.forwards()+r.kubelet.forward())
		return err
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	script, err := r.apiServer.kubeconfigScript()
	if err == nil {
		_, err = r.Output(ctx, "sh", "-c", script)
	}
	return r, err
}

func (r *Rig) startAPI(ctx context.Context, tools *toolchain.Toolchain, product string, withKine bool) error {
	assets, err := tools.Assets(ctx)
	if err != nil {
		return err
	}
	if withKine {
		if r.apiServer.kinePath, err = tools.Ensure(ctx, "kine"); err != nil {
			return err
		}
		fmt.Fprintln(tools.Progress, "the store is kine with SQLite")
	}
	r.Kubectl = filepath.Join(assets, "kubectl")
	r.API, err = r.apiServer.start(ctx, assets, product, portOf(r.kubelet.Listener))
	return err
}

// Kubeconfig returns the path of an administrator's kubeconfig for programs outside the guest.
func (r *Rig) Kubeconfig() string { return r.apiServer.kubeconfig() }

// Close stops the guest and the API server, and deletes their files.
func (r *Rig) Close() error {
	var err error
	if r.vm != nil {
		r.vm.stop()
	}
	if r.apiServer != nil {
		err = r.apiServer.close()
	}
	if r.kubelet != nil {
		r.kubelet.Close()
	}
	return errors.Join(err, os.RemoveAll(r.Dir))
}

// Guest runs commands in a rig's guest. Another process can use a Guest with the same Dir.
type Guest struct {
	// Dir holds the rig's sockets, disks and console log.
	Dir string
	// nativePID is the first process of a native rig, or 0.
	nativePID int
}

func (g Guest) agent() guest.Agent {
	return guest.Agent{Dir: g.Dir, Running: func() bool {
		_, err := os.Stat(g.runningMarker())
		return err == nil
	}}
}

// runningMarker exists while QEMU runs.
func (g Guest) runningMarker() string { return filepath.Join(g.Dir, "running") }

// Exec runs a command in the guest's own network namespace and returns its exit code.
func (g Guest) Exec(ctx context.Context, streams wire.Streams, command ...string) (int, error) {
	if g.nativePID != 0 {
		return g.execNative(ctx, streams, command)
	}
	return g.agent().Exec(ctx, command, streams)
}

// Output is Exec for a command that must succeed. It returns the standard output.
func (g Guest) Output(ctx context.Context, command ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	code, err := g.Exec(ctx, wire.Streams{Stdout: &stdout, Stderr: &stderr}, command...)
	if err == nil && code != 0 {
		err = fmt.Errorf("exit status %d: %s", code, strings.TrimSpace(stderr.String()))
	}
	if err != nil {
		return stdout.String(), fmt.Errorf("running %.100s in the guest: %w", strings.Join(command, " "), err)
	}
	return stdout.String(), nil
}

// Console returns the end of the guest's console log.
func (g Guest) Console() string {
	text, err := os.ReadFile(filepath.Join(g.Dir, "console"))
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(text[max(0, len(text)-2000):]))
}
