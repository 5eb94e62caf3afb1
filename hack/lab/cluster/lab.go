// Package cluster runs a lab: a Kubernetes cluster with its own networks on one host. Nodes are
// virtual machines whose kernel has IPVS. The control plane and the external hosts are network
// namespaces. Pods are routed, or attached to the nodes' LAN by a bridge or macvlan. Start with Up;
// topology.go and docs/dev/lab.md have the addresses.
//
// A lab is identified by its name. Its processes are recorded on disk and its namespaces carry its
// name, so Down removes everything even after a crash.
package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// cleanupTimeout bounds the cleanup after a failed or interrupted Up.
const cleanupTimeout = time.Minute

// Lab is a running or starting lab. Its methods may be called concurrently.
type Lab struct {
	config Config
	dir    string
}

// Open returns the lab with this name, or ErrNotUp.
func Open(name string) (*Lab, error) {
	s, err := readState(name)
	if err != nil {
		return nil, err
	}
	if !s.Complete {
		return nil, ErrNotUp
	}
	return &Lab{config: s.Config, dir: stateDir(name)}, nil
}

// Config returns the lab's configuration.
func (l *Lab) Config() Config { return l.config }

// Kubeconfig returns the path of an admin kubeconfig that works on this host.
func (l *Lab) Kubeconfig() string { return l.path("kubeconfig") }

// Up creates a lab and returns when all nodes are Ready or, if they are bare, have booted. It
// writes the duration of each phase to progress. If a lab of that name is running, Up returns it.
// On failure or cancellation it removes everything that it created.
func Up(ctx context.Context, config Config, progress io.Writer) (*Lab, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if err := checkHost(); err != nil {
		return nil, err
	}
	release, err := locks().Lock(ctx, config.Name)
	if err != nil {
		return nil, err
	}
	defer release()
	if lab, err := Open(config.Name); err == nil && !lab.died() {
		fmt.Fprintf(progress, "lab %s is already running, with %d directors and %d workers\n",
			config.Name, lab.config.Directors, lab.config.Workers)
		return lab, nil
	}
	// Remove the remains of a crashed Up or a dead lab.
	if err := takeDown(ctx, config.Name); err != nil {
		return nil, err
	}
	lab := &Lab{config: config, dir: stateDir(config.Name)}
	if err := lab.up(ctx, progress); err != nil {
		clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		lab.saveLogs(progress)
		return nil, errors.Join(fmt.Errorf("starting lab %s: %w", config.Name, err), takeDown(clean, config.Name))
	}
	return lab, nil
}

// died reports whether the lab's processes were killed externally, as at the end of a CI job. It
// checks only etcd, because a node that is off can be started again.
func (l *Lab) died() bool {
	ended, err := l.exitedPrograms()
	return err != nil || slices.Contains(ended, "etcd")
}

// Down stops and removes the named lab. A missing or incomplete lab is not an error.
func Down(ctx context.Context, name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("invalid lab name %q", name)
	}
	if os.Geteuid() != 0 {
		return errors.New("removing a lab requires root")
	}
	release, err := locks().Lock(ctx, name)
	if err != nil {
		return err
	}
	defer release()
	return takeDown(ctx, name)
}

// takeDown requires the lab's lock.
func takeDown(ctx context.Context, name string) error {
	lab := &Lab{config: Config{Name: name}, dir: stateDir(name)}
	failed := lab.stopAll(ctx)
	for _, namespace := range namespaces(name) {
		failed = errors.Join(failed, deleteNamespace(ctx, namespace))
	}
	if failed != nil {
		// Keep the records for the next attempt.
		return fmt.Errorf("removing lab %s: %w", name, failed)
	}
	if err := os.RemoveAll(lab.dir); err != nil {
		return fmt.Errorf("removing lab %s: %w", name, err)
	}
	return nil
}

func checkHost() error {
	if os.Geteuid() != 0 {
		return errors.New("a lab requires root to create network namespaces")
	}
	if unix.Access("/dev/net/tun", unix.R_OK|unix.W_OK) != nil {
		return errors.New("a lab requires /dev/net/tun: load the tun module, or give the container access to the device")
	}
	return nil
}

func (l *Lab) up(ctx context.Context, progress io.Writer) error {
	phases := newPhases(progress)
	tools, err := toolchain.New(progress)
	if err != nil {
		return err
	}
	files, err := l.prepare(ctx, tools)
	if err != nil {
		return err
	}
	phases.done("programs, kernel and disk")

	for _, dir := range []string{"logs", "processes", "bin"} {
		if err := os.MkdirAll(l.path(dir), 0o755); err != nil {
			return fmt.Errorf("creating the lab's directory: %w", err)
		}
	}
	if err := l.writeState(state{Config: l.config}); err != nil {
		return err
	}
	if err := l.writePrograms(ctx, tools); err != nil {
		return err
	}
	phases.done("lab programs and images")

	if err := l.buildNetwork(ctx); err != nil {
		return err
	}
	start := l.startCluster
	if l.config.Kubeadm {
		start = l.startForKubeadm
	}
	if err := start(ctx, files, phases); err != nil {
		return err
	}
	if err := l.writeState(state{Config: l.config, Complete: true}); err != nil {
		return err
	}
	phases.total("lab " + l.config.Name + " is up")
	return nil
}

func (l *Lab) startCluster(ctx context.Context, files guestFiles, phases *phases) error {
	creds, err := l.startAPI(ctx, files.Kube)
	if err != nil {
		return err
	}
	if err := l.startMembers(files, creds); err != nil {
		return err
	}
	phases.done("networks and processes")

	api, err := l.newAPIClient(creds)
	if err != nil {
		return err
	}
	defer api.http.CloseIdleConnections()
	if err := l.awaitAPI(ctx, api); err != nil {
		return err
	}
	phases.done("API server ready")

	if err := l.startControllers(files.Kube, creds); err != nil {
		return err
	}
	return l.awaitNodes(ctx, api, phases)
}

// prepare builds or fetches the artifacts that all labs share.
func (l *Lab) prepare(ctx context.Context, tools *toolchain.Toolchain) (guestFiles, error) {
	needs := append(guest.Packages(),
		machine.Need{File: "ip", Package: "iproute2"}, machine.Need{File: "nft", Package: "nftables"})
	needs = append(needs, l.config.Slowdown.Packages()...)
	if err := machine.Install(ctx, tools.Progress, needs...); err != nil {
		return guestFiles{}, err
	}
	kernel, err := machine.ChosenKernel(ctx, machine.DefaultChoice(), tools.Cache, tools.Progress)
	if err != nil {
		return guestFiles{}, err
	}
	accelerator, err := guest.ParseAccelerator(l.config.Accelerator)
	if err != nil {
		return guestFiles{}, err
	}
	if accelerator, err = guest.ChooseAccelerator(ctx, accelerator, tools.Cache, kernel, tools.Progress); err != nil {
		return guestFiles{}, err
	}
	programs, err := tools.Distribution(ctx)
	if err != nil {
		return guestFiles{}, err
	}
	if l.config.Kubeadm {
		kubeadm, err := tools.Kubeadm(ctx, programs)
		if err != nil {
			return guestFiles{}, err
		}
		programs.Node = append(programs.Node, kubeadm)
	}
	files := guestFiles{Kernel: kernel, Accelerator: accelerator, Kube: programs.ControlPlane, ContainerdMajor: programs.ContainerdMajor}
	files.Root, err = rootfs.Image(ctx, tools, kernel, programs)
	return files, err
}

// writePrograms builds the lab's own programs and their images.
func (l *Lab) writePrograms(ctx context.Context, tools *toolchain.Toolchain) error {
	for _, name := range []string{"agent", "forwarder", "pause", "responder"} {
		if err := tools.Own(ctx, "./hack/lab/"+name, l.path("bin", name)); err != nil {
			return err
		}
	}
	if err := l.writeImages(); err != nil {
		return err
	}
	if err := l.storePlugin(); err != nil {
		return err
	}
	return l.packImages(ctx)
}

// startMembers boots the nodes and starts the real servers.
func (l *Lab) startMembers(files guestFiles, creds *credentials) error {
	content, err := json.Marshal(files)
	if err != nil {
		return fmt.Errorf("recording the guest configuration: %w", err)
	}
	if err := writeFile(l.path("guest.json"), content); err != nil {
		return err
	}
	for _, n := range l.config.Nodes() {
		if err := l.writeInitrd(n, files, creds); err != nil {
			return err
		}
		if err := l.bootNode(n, files); err != nil {
			return err
		}
	}
	for _, host := range Hosts() {
		if host.Responder {
			if err := l.startResponder(host); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *Lab) awaitAPI(ctx context.Context, api *apiClient) error {
	return l.await(ctx, "the API server", func(ctx context.Context) (bool, error) {
		_, err := api.get(ctx, "/readyz")
		return err == nil, err
	})
}

func (l *Lab) awaitNodes(ctx context.Context, api *apiClient, phases *phases) error {
	nodes := l.config.Nodes()
	results := make([]error, len(nodes))
	var group sync.WaitGroup
	for i, n := range nodes {
		group.Go(func() { results[i] = l.awaitNode(ctx, n) })
	}
	group.Wait()
	if err := errors.Join(results...); err != nil {
		return err
	}
	phases.done("guests booted")

	err := l.await(ctx, "the nodes to be Ready", func(ctx context.Context) (bool, error) {
		ready, err := api.readyNodes(ctx)
		return ready == len(nodes), err
	})
	if err != nil {
		return err
	}
	phases.done("nodes Ready")
	return nil
}

// saveLogs moves the logs of a failed Up out of the directory that is about to be removed.
func (l *Lab) saveLogs(progress io.Writer) {
	dir := filepath.Join(os.TempDir(), "lvs-lab-"+l.config.Name+"-logs")
	if os.RemoveAll(dir) != nil || os.Rename(l.path("logs"), dir) != nil {
		if os.CopyFS(dir, os.DirFS(l.path("logs"))) != nil {
			return // There are no logs.
		}
	}
	fmt.Fprintf(progress, "the logs are in %s\n", dir)
}

// phases prints the duration of each phase of Up.
type phases struct {
	out         io.Writer
	begin, last time.Time
}

func newPhases(out io.Writer) *phases {
	now := time.Now()
	return &phases{out: out, begin: now, last: now}
}

func (p *phases) done(what string) {
	now := time.Now()
	fmt.Fprintf(p.out, "%-36s %7s\n", what, now.Sub(p.last).Round(100*time.Millisecond))
	p.last = now
}

func (p *phases) total(what string) {
	fmt.Fprintf(p.out, "%-36s %7s\n", what, time.Since(p.begin).Round(100*time.Millisecond))
}
