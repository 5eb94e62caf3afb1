package architecture

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Only a main package can have //go:debug settings, so each program that runs health checks repeats this one.
func TestNegativeSerialNumbersAreAccepted(t *testing.T) {
	for _, pkg := range []string{"./cmd/director", "./cmd/realserver", "./cmd/lvs-operator"} {
		command := exec.CommandContext(t.Context(), "go", "list", "-f", "{{.DefaultGODEBUG}}", pkg)
		command.Dir, command.Stderr = root, os.Stderr
		if out, err := command.Output(); err != nil || !strings.Contains(string(out), "x509negativeserial=1") {
			t.Errorf("the default GODEBUG of %s is %q (error: %v), want x509negativeserial=1", pkg, out, err)
		}
	}
}
