package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/kerneltest/plan"
	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// markerEnv is "host" or "guest" in tests. If it is set, a test must fail instead of skipping when
// IPVS is missing.
const markerEnv = "LVS_KERNELTEST"

// reportBackend is the first of QEMU's ExtraFiles. QEMU's stdio backend is unsuitable, because it
// disconnects permanently when stdin reaches EOF.
const reportBackend = "file,path=/dev/fd/3"

// consoleTail is how much of the guest's console an error shows.
const consoleTail = 3000

// useHost reports whether to run the tests without a guest.
func useHost(where string) bool {
	if where != "auto" {
		return where == "host"
	}
	_, err := os.Stat("/proc/net/ip_vs")
	return err == nil && os.Geteuid() == 0 && machine.GuestArchitecture() == machine.AMD64
}

func runOnHost(ctx context.Context, batch []int, results *results) error {
	if _, err := debianFiles(ctx); err != nil {
		return err
	}
	for _, i := range batch {
		binary := results.binaries[i]
		var out bytes.Buffer
		cmd := exec.CommandContext(ctx, binary.file, binary.args...)
		cmd.Dir, cmd.Env = binary.dir, append(os.Environ(), markerEnv+"=host")
		cmd.Stdout, cmd.Stderr = &out, &out
		cmd.WaitDelay = time.Second
		started := time.Now()
		err := cmd.Run()
		event := plan.Event{Binary: i, Output: out.Bytes(), Done: true, Seconds: time.Since(started).Seconds()}
		if err != nil {
			event.Exit = 1
		}
		results.handle(event)
	}
	return ctx.Err()
}

func runInGuest(ctx context.Context, opts options, batch []int, scratch string, results *results) error {
	var binaries []testBinary
	for _, i := range batch {
		binaries = append(binaries, results.binaries[i])
	}
	config, err := prepareGuest(ctx, opts, binaries, scratch)
	if err != nil {
		return err
	}
	fmt.Fprintf(results.out, "kerneltest: running in a guest with kernel %s (%s)\n", config.Kernel.Release, config.Accelerator)
	qemu, err := machine.Program(machine.GuestArchitecture().Emulator().File)
	if err != nil {
		return err
	}
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, qemu, config.Arguments()...)
	cmd.Stderr = &messages
	reports, written, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("booting the guest: %w", err)
	}
	defer reports.Close()
	cmd.ExtraFiles = []*os.File{written}
	err = cmd.Start()
	// Only QEMU's copy may stay open, so that the reader gets EOF when the guest exits.
	if err := errors.Join(err, written.Close()); err != nil {
		return fmt.Errorf("booting the guest: %w", err)
	}
	readErr := readEvents(reports, batch, results)
	waitErr := cmd.Wait()
	if finished(results, batch) {
		return nil
	}
	return fmt.Errorf("the guest did not finish: %w; the end of its console:\n%s%s",
		errors.Join(ctx.Err(), readErr, waitErr, errors.New("it exited early")), tail(config.Console), messages.String())
}

// readEvents forwards a guest's events. The guest numbers the binaries of its batch from 0.
func readEvents(r io.Reader, batch []int, results *results) error {
	for decoder := json.NewDecoder(r); ; {
		var event plan.Event
		err := decoder.Decode(&event)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading results: %w", err)
		}
		if event.Binary >= 0 && event.Binary < len(batch) {
			event.Binary = batch[event.Binary]
			results.handle(event)
		}
	}
}

func finished(r *results, batch []int) bool {
	for _, i := range batch {
		if !r.states[i].done {
			return false
		}
	}
	return true
}

// prepareMachine installs and caches what tests that share a kernel will need.
func prepareMachine(ctx context.Context, opts options) error {
	if opts.kernel != machine.Stable || !useHost(opts.where) {
		if _, _, err := prepareKernel(ctx, opts); err != nil {
			return err
		}
	}
	_, err := debianFiles(ctx)
	return err
}

func prepareKernel(ctx context.Context, opts options) (machine.Kernel, guest.Accelerator, error) {
	dir, err := cache.Default()
	if err != nil {
		return machine.Kernel{}, "", err
	}
	if err := machine.Install(ctx, os.Stderr, guest.Packages()...); err != nil {
		return machine.Kernel{}, "", err
	}
	kernel, err := machine.ChosenKernel(ctx, opts.kernel, dir, os.Stderr)
	if err != nil {
		return machine.Kernel{}, "", err
	}
	accelerator, err := guest.ChooseAccelerator(ctx, opts.accelerator, dir, kernel, os.Stderr)
	return kernel, accelerator, err
}

func prepareGuest(ctx context.Context, opts options, binaries []testBinary, scratch string) (guest.Config, error) {
	kernel, accelerator, err := prepareKernel(ctx, opts)
	if err != nil {
		return guest.Config{}, err
	}
	runner := filepath.Join(scratch, "runner")
	if err := goTool(ctx, "CGO_ENABLED=0", io.Discard, "build", "-o", runner, runnerPackage); err != nil {
		return guest.Config{}, fmt.Errorf("building the guest's init process: %w", err)
	}
	initrd := filepath.Join(scratch, "initrd")
	programs, err := debianFiles(ctx)
	if err != nil {
		return guest.Config{}, err
	}
	if err := writeInitrd(initrd, runner, kernel, binaries, programs); err != nil {
		return guest.Config{}, err
	}
	config := guest.Config{
		Kernel: kernel, Initrd: initrd, Accelerator: accelerator,
		CPUs: opts.cpus, MemoryMiB: opts.memoryMiB, Console: filepath.Join(scratch, "console"),
		Ports: []guest.Port{{Name: plan.Port, Backend: reportBackend}},
	}
	if accelerator != guest.KVM && opts.bench == "" {
		config.Parameters = emulationParameters
	}
	return config, nil
}

// emulationParameters make tests cheaper to emulate. Each deleted device and namespace waits for RCU
// grace periods. The kernel passes the variables to the runner, from which the tests inherit them.
const emulationParameters = guest.CoarseTimers + " rcupdate.rcu_expedited=1 cryptomgr.notests GODEBUG=asyncpreemptoff=1 GOGC=400"

const runnerPackage = "github.com/lvs-operator/lvs-operator/hack/kerneltest/runner"

func writeInitrd(file, runner string, kernel machine.Kernel, binaries []testBinary, hostFiles map[string]string) error {
	out, err := os.Create(file)
	if err != nil {
		return fmt.Errorf("writing the guest's files: %w", err)
	}
	archive := guest.NewArchive(out)
	archive.File(runner, "/init")
	for name, from := range hostFiles {
		archive.File(from, name)
	}
	archive.Link("/bin/busybox", "/sbin/modprobe")
	archive.BootModules(kernel, "virtio_pci", "virtio_console", "virtio_rng")
	archive.Tree(kernel.Modules, "/lib/modules/"+kernel.Release, guest.KeepModule)
	archive.Bytes([]byte("root:x:0:0:root:/root:/bin/sh\n"), "/etc/passwd", 0o644)
	archive.Bytes([]byte("root:x:0:\n"), "/etc/group", 0o644)
	archive.Bytes([]byte("127.0.0.1 localhost\n::1 localhost\n"), "/etc/hosts", 0o644)
	archive.Dir("/root")
	archive.Dir("/var/run")
	var testPlan plan.Plan
	for i, binary := range binaries {
		testPlan.Binaries = append(testPlan.Binaries, addBinary(archive, i, binary))
	}
	content, err := json.Marshal(testPlan)
	if err != nil {
		return errors.Join(fmt.Errorf("writing the plan: %w", err), out.Close())
	}
	archive.Bytes(content, plan.File, 0o644)
	return errors.Join(archive.Close(), out.Close())
}

// addBinary adds a test binary and its testdata, in the layout that go test would provide.
func addBinary(archive *guest.Archive, index int, binary testBinary) plan.Binary {
	dir := path.Join("/src", binary.importPath)
	file := "/tests/" + strconv.Itoa(index) + ".test"
	archive.Dir(dir)
	archive.File(binary.file, file)
	testdata := filepath.Join(binary.dir, "testdata")
	if _, err := os.Stat(testdata); err == nil {
		archive.Tree(testdata, path.Join(dir, "testdata"), nil)
	}
	env := []string{
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "PWD=" + dir, "TMPDIR=/tmp", markerEnv + "=guest",
	}
	for _, setting := range os.Environ() {
		if strings.HasPrefix(setting, "RAPID_") {
			env = append(env, setting)
		}
	}
	return plan.Binary{Package: binary.importPath, Path: file, Dir: dir, Args: binary.args, Env: env}
}

func tail(file string) string {
	content, err := os.ReadFile(file)
	if err != nil {
		return fmt.Sprintf("(%v)\n", err)
	}
	text := strings.TrimSpace(string(content[max(0, len(content)-consoleTail):]))
	return text + "\n"
}
