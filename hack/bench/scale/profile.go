package main

import (
	"cmp"
	"context"
	_ "embed" // For the profiler's source.
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

//go:embed profiler.go.txt
var profilerSource []byte

// buildProfiledDirector builds a checkout's director in dir and returns its path. The product has no
// profiling endpoint, so an overlay adds one to its main package.
func buildProfiledDirector(ctx context.Context, source, dir string) (string, error) {
	tools, err := toolchain.New(io.Discard)
	if err != nil {
		return "", err
	}
	root, err := filepath.Abs(cmp.Or(source, tools.Root))
	if err != nil {
		return "", err
	}
	profiler, overlay, director := filepath.Join(dir, "profiler.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "director")
	content, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(root, "cmd", "director", "profiler.go"): profiler}})
	if err := errors.Join(err, os.WriteFile(overlay, content, 0o644), os.WriteFile(profiler, profilerSource, 0o644)); err != nil {
		return "", err
	}
	_, err = machine.Run(ctx, root, "env", "CGO_ENABLED=0",
		"go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-overlay", overlay, "-o", director, "./cmd/director")
	return director, err
}

// profile saves a director's heap profile and its CPU profile since the previous call, if --profile is set.
func (m *measurement) profile(ctx context.Context, figure figure) error {
	if m.options.profile == "" {
		return nil
	}
	if _, err := m.rig.Output(ctx, "ip", "netns", "exec", network.Director1, "curl", "-sSf", "-m", "300", "http://127.0.0.1:7999/profiles"); err != nil {
		return err
	}
	for _, name := range []string{"cpu.pprof", "heap.pprof"} {
		content, err := m.rig.Output(ctx, "cat", "/run/"+name)
		if err != nil {
			return err
		}
		if err := harness.WriteFile(filepath.Join(m.options.profile, fmt.Sprintf("%d-%s-%s", m.count, figure, name)), []byte(content)); err != nil {
			return err
		}
	}
	return nil
}
