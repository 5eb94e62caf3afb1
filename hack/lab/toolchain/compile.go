package toolchain

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// progressInterval is how often a long build reports progress.
const progressInterval = 20 * time.Second

// compile runs the go command, and condenses the package list of -v into periodic progress lines.
func compile(ctx context.Context, progress io.Writer, name, dir, cgo string, args []string, env ...string) error {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED="+cgo, "GOWORK=off")
	cmd.Env = append(cmd.Env, env...)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return fmt.Errorf("running go build: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("running go build: %w", err)
	}
	watch := &buildWatch{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		watch.read(stderr)
	}()
	started := time.Now()
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for waiting := true; waiting; {
		select {
		case <-done:
			waiting = false
		case <-tick.C:
			compiled := ""
			if count := watch.count(); count > 0 { // go test -c lists no packages.
				compiled = fmt.Sprintf("%d packages compiled, ", count)
			}
			fmt.Fprintf(progress, "building %s: %s%s\n", name, compiled, time.Since(started).Round(time.Second))
		}
	}
	if err := cmd.Wait(); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return fmt.Errorf("go build: %w: %s", err, strings.Join(watch.diagnostics, "; "))
	}
	return nil
}

type buildWatch struct {
	mu       sync.Mutex
	packages int
	// diagnostics holds the last lines that are not package names. It may be accessed only after
	// read has returned.
	diagnostics []string
}

func (w *buildWatch) read(r io.Reader) {
	for scanner := bufio.NewScanner(r); scanner.Scan(); {
		line := scanner.Text()
		if strings.ContainsAny(line, " \t:") {
			w.diagnostics = append(w.diagnostics[max(0, len(w.diagnostics)-4):], strings.TrimSpace(line))
			continue
		}
		w.mu.Lock()
		w.packages++
		w.mu.Unlock()
	}
}

func (w *buildWatch) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.packages
}
