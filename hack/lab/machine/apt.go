// Package machine obtains the lab's prerequisites on a Debian host: installed packages (Install),
// guest kernels (ChosenKernel), and programs with their libraries (UnpackProgram).
package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// Need is a required file and the Debian package that provides it.
type Need struct {
	// File is a program name to look up on PATH, or an absolute path.
	File    string
	Package string
}

// Install installs the packages of all missing files with apt, and names them on progress. If none
// is missing, it does nothing and does not need root.
func Install(ctx context.Context, progress io.Writer, needs ...Need) error {
	var packages []string
	for _, need := range needs {
		if !present(need.File) {
			packages = append(packages, need.Package)
		}
	}
	if len(packages) == 0 {
		return nil
	}
	if os.Geteuid() != 0 {
		return fmt.Errorf("installing packages requires root: run sudo apt-get install %s, and try again", strings.Join(packages, " "))
	}
	fmt.Fprintf(progress, "installing %s\n", strings.Join(packages, " "))
	defer waiting.Report(progress, "installing packages")()
	if err := updateLists(ctx); err != nil {
		return err
	}
	args := append([]string{"install", "-y", "--no-install-recommends"}, packages...)
	if err := apt(ctx, "", args...); err != nil {
		return fmt.Errorf("installing %s: %w", strings.Join(packages, " "), err)
	}
	return nil
}

func present(file string) bool {
	if filepath.IsAbs(file) {
		_, err := os.Stat(file)
		return err == nil
	}
	_, err := Program(file)
	return err == nil
}

// Program returns the path of an installed program. It also searches the sbin directories, which a
// root shell started by su lacks on its PATH.
func Program(name string) (string, error) {
	if path, err := exec.LookPath(name); err == nil {
		return path, nil
	}
	for _, dir := range []string{"/usr/local/sbin", "/usr/sbin", "/sbin"} {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && info.Mode()&0o111 != 0 {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed", name)
}

// Run runs a program and returns its standard output. An error includes the end of its standard
// error.
func Run(ctx context.Context, dir, name string, args ...string) (string, error) {
	return run(ctx, os.Kill, dir, name, args...)
}

// run is Run with the signal that the program gets when ctx ends. It waits until the program has exited.
func run(ctx context.Context, stop os.Signal, dir, name string, args ...string) (string, error) {
	path, err := Program(name)
	if err != nil {
		return "", err
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(stop) }
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		return "", fmt.Errorf("%s: %w: %s", name, err, lastLines(stderr.String(), 3))
	}
	return stdout.String(), nil
}

// updateLists fetches apt's package lists only if there are none. An update is slow, and stale
// lists work for most packages.
func updateLists(ctx context.Context) error {
	lists, err := filepath.Glob("/var/lib/apt/lists/*_Packages*")
	if err != nil {
		return fmt.Errorf("finding apt's package lists: %w", err)
	}
	if len(lists) > 0 {
		return nil
	}
	return apt(ctx, "", "update")
}

// apt runs apt-get, and retries once after an update, because stale lists can name files that no
// longer exist.
func apt(ctx context.Context, dir string, args ...string) error {
	err := aptGet(ctx, dir, args...)
	if err == nil || args[0] == "update" || ctx.Err() != nil {
		return err
	}
	if updateErr := aptGet(ctx, "", "update"); updateErr != nil {
		return errors.Join(err, updateErr)
	}
	return aptGet(ctx, dir, args...)
}

// aptGet runs apt-get under a lock. Concurrent runs would fail on apt's own lock.
func aptGet(ctx context.Context, dir string, args ...string) error {
	locks, err := cache.Default()
	if err != nil {
		return err
	}
	release, err := locks.Lock(ctx, "apt")
	if err != nil {
		return err
	}
	defer release()
	quiet := []string{"-q", "-o", "DPkg::Lock::Timeout=300", "-o", "APT::Sandbox::User=root"}
	// After an interrupt, apt-get lets dpkg finish its step. Killing it would leave dpkg running.
	_, err = run(ctx, os.Interrupt, dir, "env", append(append([]string{"DEBIAN_FRONTEND=noninteractive", "apt-get"}, quiet...), args...)...)
	return err
}

func lastLines(text string, count int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "; ")
}
