//go:build install && envtest && (compat || gitops)

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// start runs a control plane component until the test ends.
func (c cluster) start(t *testing.T, name string, arguments ...string) {
	t.Helper()
	arguments = append(arguments, "--kubeconfig="+c.kubeconfig, "--leader-elect=false", "--secure-port=0")
	background(t, nil, filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), name), arguments...)
}

// background runs a program with additional variables until the test ends. A failed test shows the end of its output.
func background(t *testing.T, env []string, program string, arguments ...string) {
	t.Helper()
	var output strings.Builder
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Dir = t.TempDir()
	command.Env = append(os.Environ(), env...)
	command.Stdout, command.Stderr = &output, &output
	command.WaitDelay = 10 * time.Second
	must(t, command.Start())
	t.Cleanup(func() {
		_ = command.Wait() // The test's context has killed it.
		if t.Failed() {
			t.Logf("%s:\n%s", command, output.String()[max(0, output.Len()-2000):])
		}
	})
}
