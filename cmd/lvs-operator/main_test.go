package main

import (
	"crypto/x509"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// asProgram is the environment variable that makes the test binary run main.
const asProgram = "LVS_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	os.Exit(m.Run())
}

// link returns a command that starts the program through a symbolic link, as a container does.
func link(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), name)
	if err := os.Symlink(program, path); err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), path, args...)
	command.Env = []string{asProgram + "=1"}
	return command
}

func TestNameSelectsTheCommand(t *testing.T) {
	for _, c := range []struct {
		command, want string
		status        int
	}{
		{"director --help", "director runs a Linux Virtual Server director", 0},
		{"realserver --help", "realserver configures this host", 0},
		{"realserver agent --help", "--cri-socket", 0},
		{"manager --help", "manager allocates addresses", 0},
		{"manager --unknown", "manager: unknown flag", 2},
		{"manager --log-format=xml", "must be text or json", 2},
		{"lvs-operator --help", "through a link named director, realserver or manager", 2},
	} {
		words := strings.Fields(c.command)
		command := link(t, words[0], words[1:]...)
		out, err := command.CombinedOutput()
		if command.ProcessState.ExitCode() != c.status || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: got %v and %q, want status %d and %q", c.command, err, out, c.status, c.want)
		}
	}
}

// Only the director embeds the public CAs. The agent and the manager trust only the cluster's.
func TestNoPackageAddsCertificateAuthorities(t *testing.T) {
	t.Setenv("SSL_CERT_FILE", os.DevNull)
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	if roots, err := x509.SystemCertPool(); err != nil || !roots.Equal(x509.NewCertPool()) {
		t.Errorf("CAs are trusted before a command has started (error: %v)", err)
	}
}

// Each command fails on a file before it touches the host or the network.
func TestFailuresAreLoggedAsJSON(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"director --node-name=a --state-dir=FILE", "director --unknown",
		"realserver agent --node-name=a --state-dir=FILE", "realserver agent --unknown",
		"manager --kubeconfig=FILE/none", "manager --unknown",
	} {
		line = strings.Replace(line, "FILE", file, 1)
		words := strings.Fields(strings.Replace(line, " --", " --log-format=json --", 1))
		out, err := link(t, words[0], words[1:]...).CombinedOutput()
		var record struct{ Level, Error string }
		for text := range strings.Lines(string(out)) {
			if err := json.Unmarshal([]byte(text), &record); err != nil {
				t.Errorf("%s printed %q: %v", line, text, err)
			}
		}
		if err == nil || record.Level != "ERROR" || record.Error == "" || strings.Contains(record.Error, "log-format") {
			t.Errorf("%s: got %v and %q, want a failure whose last line has the cause", line, err, out)
		}
	}
}
