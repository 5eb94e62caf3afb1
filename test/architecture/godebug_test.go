package architecture

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Only a main package can have //go:debug settings, so each program that runs health checks repeats these.
func TestProgramsHaveTheTLSSettingsOfHealthChecks(t *testing.T) {
	for _, pkg := range []string{"./cmd/director", "./cmd/realserver", "./cmd/lvs-operator"} {
		command := exec.CommandContext(t.Context(), "go", "list", "-f", "{{.DefaultGODEBUG}}", pkg)
		command.Dir, command.Stderr = root, os.Stderr
		out, err := command.Output()
		if err != nil {
			t.Fatal(err)
		}
		for _, setting := range []string{"x509negativeserial=1", "tlsdemote256ecc=0"} {
			if !strings.Contains(string(out), setting) {
				t.Errorf("the default GODEBUG of %s is %q, want %s", pkg, out, setting)
			}
		}
	}
}
