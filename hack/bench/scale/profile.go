package main

import (
	"context"
	_ "embed" // the profiler is a file of its own
	"fmt"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
)

// profiler is the file that a profiled director has more in its package.
//
//go:embed profiler.go.txt
var profiler string

// profile keeps the CPU profile of a director since the last one, and its heap's, if profiles are wanted.
func (m *measurement) profile(ctx context.Context, host string, of figure) error {
	if m.options.profile == "" {
		return nil
	}
	_, err := m.lab.Output(ctx, stage.Guest, "ip", "netns", "exec", host, "curl", "-sSf", "-m", "300", "http://127.0.0.1:7999/profiles")
	if err != nil {
		return fmt.Errorf("asking the director for its profiles: %w", err)
	}
	for kind, file := range map[string]string{"cpu": plan.CPUProfile, "heap": plan.HeapProfile} {
		content, err := m.lab.Output(ctx, stage.Guest, "cat", file)
		if err != nil {
			return err
		}
		if err := stage.WriteFile(filepath.Join(m.options.profile, fmt.Sprintf("%d-%s-%s.pprof", m.count, of, kind)), []byte(content)); err != nil {
			return err
		}
	}
	return nil
}
