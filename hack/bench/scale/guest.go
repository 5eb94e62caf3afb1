package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// guest is the guest with all programs, and the API server with what all rounds share.
type guest struct {
	lab *cluster.Lab
	api *stage.API
	// commit and machine are for the rows.
	commit, machine string
}

// newGuest brings the programs into the guest and the objects to the API server.
func newGuest(ctx context.Context, lab *cluster.Lab, o options, progress io.Writer) (*guest, error) {
	tools, err := toolchain.New(progress)
	if err != nil {
		return nil, err
	}
	source := tools.Root
	if o.source != "" {
		source = o.source
	}
	g := &guest{lab: lab}
	if err := g.install(ctx, tools, source, o); err != nil {
		return nil, err
	}
	if g.commit, err = stage.Commit(ctx, source); err != nil {
		return nil, err
	}
	if g.machine, err = stage.Describe(ctx, lab); err != nil {
		return nil, err
	}
	if g.api, err = stage.NewAPI(ctx, lab.Kubeconfig(), filepath.Join(source, "config", "crd")); err != nil {
		return nil, err
	}
	directors := map[string]string{}
	for _, host := range plan.Machines() {
		if host.Management != "" {
			directors[host.Name], _, _ = strings.Cut(host.Management, "/")
		}
	}
	if err := g.api.AddDirectors(ctx, directors); err != nil {
		return nil, err
	}
	return g, g.api.Ensure(ctx, pool())
}

// install builds the programs and puts them where the plan says.
func (g *guest) install(ctx context.Context, tools *toolchain.Toolchain, source string, o options) error {
	scratch, err := os.MkdirTemp("", "lvs-scale-")
	if err != nil {
		return fmt.Errorf("making a scratch folder: %w", err)
	}
	defer os.RemoveAll(scratch)
	fmt.Fprintln(tools.Progress, "building the director of", source)
	if err := build(ctx, tools.Root, "./hack/bench/scale/runner", filepath.Join(scratch, filepath.Base(plan.Runner))); err != nil {
		return err
	}
	if err := buildDirector(ctx, source, filepath.Join(scratch, filepath.Base(plan.Director)), o.profile != ""); err != nil {
		return err
	}
	if o.wants(keepalived) || o.checks {
		if err := addKeepalived(ctx, tools, scratch); err != nil {
			return err
		}
	}
	return stage.Send(ctx, g.lab, scratch, plan.Dir)
}

// addKeepalived puts Debian's keepalived beside the programs, which is not installed.
func addKeepalived(ctx context.Context, tools *toolchain.Toolchain, dir string) error {
	bundle, err := machine.UnpackProgram(ctx, tools.Cache, "keepalived", "/usr/sbin/keepalived", tools.Progress)
	if err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(dir, filepath.Base(plan.KeepalivedDir)), os.DirFS(bundle.Dir)); err != nil {
		return fmt.Errorf("copying keepalived: %w", err)
	}
	command := strings.Join(bundle.Command(plan.KeepalivedDir), "\n") + "\n"
	if err := os.WriteFile(filepath.Join(dir, filepath.Base(plan.KeepalivedFile)), []byte(command), 0o644); err != nil {
		return fmt.Errorf("writing keepalived's command: %w", err)
	}
	return nil
}

// buildDirector builds a checkout's director. A profiled one has a file more in its
// package, which is laid over the sources: the product has no profiles.
func buildDirector(ctx context.Context, source, file string, profiled bool) error {
	var flags []string
	if profiled {
		scratch, err := os.MkdirTemp("", "lvs-scale-profiler-")
		if err != nil {
			return fmt.Errorf("making a scratch folder: %w", err)
		}
		defer os.RemoveAll(scratch)
		overlay := filepath.Join(scratch, "overlay.json")
		if err := writeOverlay(source, overlay); err != nil {
			return err
		}
		flags = append(flags, "-overlay", overlay)
	}
	return build(ctx, source, "./cmd/director", file, flags...)
}

// build builds a program statically, with Go's default flags: so it shares compiled
// packages with whatever else is built from the checkout.
func build(ctx context.Context, source, pkg, file string, flags ...string) error {
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"build", "-buildvcs=false", "-ldflags", "-s -w", "-o", file}, flags, []string{pkg})...)
	cmd.Dir, cmd.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s of %s: %w: %s", pkg, source, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// writeOverlay writes what go build -overlay reads, and the file that it adds.
func writeOverlay(source, file string) error {
	root, err := filepath.Abs(source)
	if err != nil {
		return fmt.Errorf("finding %s: %w", source, err)
	}
	if err := os.WriteFile(file+".go", []byte(profiler), 0o644); err != nil {
		return fmt.Errorf("writing the profiler: %w", err)
	}
	content, err := json.Marshal(map[string]map[string]string{
		"Replace": {filepath.Join(root, "cmd", "director", "profiler.go"): file + ".go"},
	})
	if err != nil {
		return fmt.Errorf("writing the overlay: %w", err)
	}
	if err := os.WriteFile(file, content, 0o644); err != nil {
		return fmt.Errorf("writing the overlay: %w", err)
	}
	return nil
}

// run runs a step of the runner in the guest.
func (g *guest) run(ctx context.Context, args ...string) error {
	_, err := g.lab.Output(ctx, stage.Guest, append([]string{plan.Runner}, args...)...)
	return err
}

// ask runs a step that answers.
func ask[T any](ctx context.Context, g *guest, step string, count int) (T, error) {
	var answer T
	text, err := g.lab.Output(ctx, stage.Guest, plan.Runner, step, strconv.Itoa(count))
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		return answer, fmt.Errorf("reading the answer to %s: %w", step, err)
	}
	return answer, nil
}
