// Package scripts tests the shell scripts that make runs.
package scripts

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

func TestOnDebianChoosesWhereToRun(t *testing.T) {
	const (
		debian13 = "ID=debian\nVERSION_ID=\"13\"\n"
		ubuntu   = "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=\"24.04\"\n"
		// engine has no container yet, and make exits with 3 in it.
		engine = `case "$*" in container*) exit 1 ;; *make*) echo "${0##*/} $*"; exit 3 ;; esac`
		broken = "echo no daemon >&2; exit 1"
	)
	for name, tc := range map[string]struct {
		release  string
		programs map[string]string
		want     string
		code     int
	}{
		"Debian 13":       {debian13, map[string]string{"docker": engine}, "^make demo-native\n$", 0},
		"Debian 11":       {"ID=debian\nVERSION_ID=\"11\"\n", nil, "needs Debian 12 or 13", 1},
		"Debian on arm64": {debian13, map[string]string{"uname": "echo Linux aarch64"}, "needs Debian 12 or 13 on amd64", 1},
		"no engine":       {ubuntu, map[string]string{"docker": broken}, "docker does not work: no daemon\n  podman is not installed", 1},
		"Docker":          {ubuntu, map[string]string{"docker": engine}, `docker exec --env KERNEL=6.1 \S+ make demo-native`, 3},
		"Podman":          {ubuntu, map[string]string{"docker": broken, "podman": engine}, "podman exec .* make demo-native", 3},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			files := map[string]string{"os-release": tc.release, "make": `echo make "$@"`, "uname": "echo Linux x86_64"}
			for _, program := range []string{"dirname", "grep", "cksum", "cut"} {
				files[program] = "PATH=/usr/bin:/bin exec " + program + ` "$@"`
			}
			maps.Copy(files, tc.programs)
			for name, text := range files {
				if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			command := exec.CommandContext(t.Context(), "bash", "../../hack/on-debian.sh", "demo-native")
			command.Env = []string{"PATH=" + dir, "OS_RELEASE=" + filepath.Join(dir, "os-release"), "KERNEL=6.1"}
			output, err := command.CombinedOutput()
			if !regexp.MustCompile(tc.want).Match(output) || command.ProcessState.ExitCode() != tc.code {
				t.Errorf("got %q (%v), want %q and status %d", output, err, tc.want, tc.code)
			}
		})
	}
}
