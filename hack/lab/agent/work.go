package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest/pid1"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
)

const (
	readyPoll = 200 * time.Millisecond
	// restartDelay keeps a crashing service from using all CPU time.
	restartDelay = time.Second
)

// work executes the boot file and then serves commands forever.
func work() error {
	content, err := os.ReadFile(node.BootFile)
	if err != nil {
		return fmt.Errorf("reading the boot file: %w", err)
	}
	var config node.Boot
	if err := json.Unmarshal(content, &config); err != nil {
		return fmt.Errorf("reading the boot file: %w", err)
	}
	if err := unix.Sethostname([]byte(config.Hostname)); err != nil {
		return fmt.Errorf("setting the hostname: %w", err)
	}
	for key, value := range config.Env {
		if err := os.Setenv(key, value); err != nil {
			return fmt.Errorf("setting %s: %w", key, err)
		}
	}
	if err := layOutVar(); err != nil {
		return err
	}
	if err := pid1.LinkUp("lo"); err != nil {
		return err
	}
	failed := make(chan error)
	go func() { failed <- serveCommands() }()
	for _, command := range config.Setup {
		runOnce(command)
	}
	for _, service := range config.Services {
		start(service)
	}
	console("all services are started")
	return <-failed
}

func layOutVar() error {
	for _, dir := range []string{
		node.LogDir + "/pods", node.LogDir + "/containers", "/var/lib/kubelet", "/var/lib/containerd",
		"/var/lib/cni", "/var/tmp", "/run/netns", "/run/lock",
	} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("creating directories in /var: %w", err)
		}
	}
	if err := os.Symlink("/run", "/var/run"); err != nil {
		return fmt.Errorf("linking /var/run: %w", err)
	}
	return nil
}

func runOnce(command []string) {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		console("%s: %v: %s", strings.Join(command, " "), err, out)
	}
}

// start starts and supervises a service. It returns when the service is ready.
func start(service node.Service) {
	started := time.Now()
	go supervise(service)
	if service.Ready != "" {
		awaitSocket(service.Ready)
	}
	for _, command := range service.Then {
		runOnce(command)
	}
	console("%s is up after %s", service.Name, time.Since(started).Round(time.Millisecond))
}

func awaitSocket(path string) {
	tick := time.NewTicker(readyPoll)
	defer tick.Stop()
	for {
		if conn, err := net.Dial("unix", path); err == nil {
			_ = conn.Close()
			return
		}
		<-tick.C
	}
}

func supervise(service node.Service) {
	for {
		for isSuspended(service.Name) {
			<-time.After(restartDelay)
		}
		err := runService(service)
		console("%s exited: %v", service.Name, err)
		<-time.After(restartDelay)
	}
}

// isSuspended reports whether a test has suspended restarts of the service.
func isSuspended(name string) bool {
	_, err := os.Stat(node.HoldFile(name))
	return err == nil
}

func runService(service node.Service) error {
	log, err := os.OpenFile(filepath.Join(node.LogDir, service.Name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("opening the log: %w", err)
	}
	cmd := exec.Command(service.Args[0], service.Args[1:]...)
	// Signals and page faults are very slow under emulation. Less preemption and garbage collection
	// make services several times faster.
	cmd.Env = append(os.Environ(), "GODEBUG=asyncpreemptoff=1", "GOGC=400")
	cmd.Stdout, cmd.Stderr = log, log
	return errors.Join(startNice(cmd, service.Nice), cmd.Wait(), log.Close())
}

// startNice starts a command with a nice value, which it inherits from the calling thread.
func startNice(cmd *exec.Cmd, nice int) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Setpriority(unix.PRIO_PROCESS, 0, nice); err != nil {
		return fmt.Errorf("setting the nice value: %w", err)
	}
	return errors.Join(cmd.Start(), unix.Setpriority(unix.PRIO_PROCESS, 0, 0))
}

// console writes to the guest's serial console, which the lab saves to a file.
func console(format string, args ...any) {
	uptime, err := os.ReadFile("/proc/uptime")
	if err != nil {
		uptime = []byte("?")
	}
	since, _, _ := strings.Cut(string(uptime), " ")
	_, _ = io.WriteString(os.Stderr, "["+since+"] agent: "+fmt.Sprintf(format, args...)+"\n")
}
