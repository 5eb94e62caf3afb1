// Package requirements checks whether this machine can run the demo.
package requirements

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// Requirements of the demo, and of the first run, which compiles the API server.
const (
	diskMiB, buildDiskMiB     = 500, 4000
	memoryMiB, buildMemoryMiB = 2000, 3500
)

// Check returns what this machine lacks, and reports whether the demo must compile the API server.
func Check(ctx context.Context, tools *toolchain.Toolchain) (compiles bool, err error) {
	if compiles, err = tools.MustCompileAssets(ctx); err != nil {
		return false, err
	}
	have, err := inspect(string(tools.Cache), !compiles)
	if err != nil {
		return false, err
	}
	if err := have.check(); err != nil {
		return false, fmt.Errorf("the demo cannot run here:\n%w", err)
	}
	return compiles, nil
}

// resources describes the machine that runs the demo.
type resources struct {
	system string
	// apt reports whether apt-get exists, and root whether this process may use it.
	apt, root bool
	// missing are Debian packages.
	missing []string
	// folder is the directory whose free space diskMiB is.
	folder             string
	diskMiB, memoryMiB uint64
	// built reports whether the API server is available without compiling it.
	built bool
}

// inspect returns the resources of this machine.
func inspect(folder string, built bool) (resources, error) {
	r := resources{
		system: runtime.GOOS + "/" + runtime.GOARCH, root: os.Geteuid() == 0, folder: folder, built: built,
	}
	_, err := machine.Program("apt-get")
	r.apt = err == nil
	for _, need := range rootfs.BootNeeds() {
		if !installed(need) {
			r.missing = append(r.missing, need.Package)
		}
	}
	if r.diskMiB, err = toolchain.FreeMiB(folder); err != nil {
		return r, err
	}
	info, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return r, fmt.Errorf("reading the available memory: %w", err)
	}
	r.memoryMiB = availableMiB(string(info))
	return r, nil
}

func installed(need machine.Need) bool {
	if filepath.IsAbs(need.File) {
		_, err := os.Stat(need.File)
		return err == nil
	}
	_, err := machine.Program(need.File)
	return err == nil
}

// availableMiB reads /proc/meminfo.
func availableMiB(info string) uint64 {
	var kib uint64
	for lines := bufio.NewScanner(strings.NewReader(info)); lines.Scan(); {
		if _, err := fmt.Sscanf(lines.Text(), "MemAvailable: %d kB", &kib); err == nil {
			break
		}
	}
	return kib >> 10
}

// check returns every unmet requirement with its remedy.
func (r resources) check() error {
	if r.system != "linux/amd64" {
		return fmt.Errorf("this is %s: the demo needs linux/amd64", r.system)
	}
	var problems []error
	add := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	if !r.apt {
		add("there is no apt-get: the demo takes a kernel from Debian; make demo runs it in a Debian container")
	}
	if packages := strings.Join(r.missing, " "); packages != "" && !r.root {
		add("%s: not installed, and only root may install it; run sudo apt-get install %s, and then the demo again", packages, packages)
	}
	disk, memory := uint64(diskMiB), uint64(memoryMiB)
	if !r.built {
		disk, memory = buildDiskMiB, buildMemoryMiB
	}
	if r.diskMiB < disk {
		add("too little disk: %s has %d MB free, and %d are needed", r.folder, r.diskMiB, disk)
	}
	if r.memoryMiB < memory {
		add("too little memory: %d MB are available, and %d are needed", r.memoryMiB, memory)
	}
	return errors.Join(problems...)
}
