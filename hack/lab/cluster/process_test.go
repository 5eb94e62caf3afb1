package cluster

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// leaderless is an environment setting that makes the test binary exit its main thread and keep
// running.
const leaderless = "LVS_LAB_TEST_LEADERLESS=1"

// init runs on the main thread, which a test cannot select.
func init() {
	if os.Getenv("LVS_LAB_TEST_LEADERLESS") != "" {
		_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
	}
}

func TestParseStat(t *testing.T) {
	stat := "123 (a (b) c) S 1 123 123 0 -1 4194560 1 0 0 0 1 2 0 0 20 0 5 0 498079 1000 10 18446744073709551615"
	state, started, err := parseStat([]byte(stat))
	if state != 'S' || started != 498079 || err != nil {
		t.Errorf("parseStat() = %c %d %v, want S 498079", state, started, err)
	}
	if _, _, err := parseStat([]byte("garbage")); err == nil {
		t.Error("parseStat(garbage) = nil, want an error")
	}
}

// startSleeper starts a long-running process, and reaps it when it exits.
func startSleeper(t *testing.T) process {
	t.Helper()
	return startProcess(t, exec.Command("sleep", "1000"))
}

func startProcess(t *testing.T, cmd *exec.Cmd) process {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-done
	})
	p, err := identify(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestKillStopsTheRecordedProcess(t *testing.T) {
	p := startSleeper(t)
	if err := p.kill(t.Context()); err != nil || p.running() {
		t.Errorf("kill() = %v, running: %t", err, p.running())
	}
	if err := p.kill(t.Context()); err != nil {
		t.Errorf("second kill() = %v, want nil", err)
	}
}

func TestKillSparesAnotherProcessWithTheSameID(t *testing.T) {
	p := startSleeper(t)
	earlier := process{PID: p.PID, Started: p.Started - 1}
	if err := earlier.kill(t.Context()); err != nil || !p.running() {
		t.Errorf("kill() = %v, other process running: %t, want it alive", err, p.running())
	}
}

// A killed QEMU can keep its tap devices open for a while after its main thread has exited.
func TestAProcessRunsUntilItsLastThreadEnds(t *testing.T) {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), leaderless)
	p := startProcess(t, cmd)
	for deadline := time.Now().Add(10 * time.Second); ; {
		content, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.PID), "stat"))
		if err != nil {
			t.Fatal(err)
		}
		if state, _, _ := parseStat(content); state == 'Z' {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the main thread did not exit")
		}
	}
	if !p.running() {
		t.Error("running() = false after only the main thread exited")
	}
	if err := p.kill(t.Context()); err != nil || p.running() {
		t.Errorf("kill() = %v, running: %t", err, p.running())
	}
}

func TestSetNiceAppliesToAutogroup(t *testing.T) {
	cmd := exec.Command("sleep", "1000")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	p := startProcess(t, cmd)
	if err := setNice(p.PID, 19); err != nil {
		t.Fatal(err)
	}
	// The system call returns 20 minus the nice value.
	if priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, p.PID); priority != 1 || err != nil {
		t.Errorf("the nice value is %d (%v), want 19", 20-priority, err)
	}
	group, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.PID), "autogroup"))
	if !errors.Is(err, os.ErrNotExist) && !strings.HasSuffix(string(group), " nice 19\n") {
		t.Errorf("the autogroup is %q (%v), want nice 19", group, err)
	}
	if err := p.kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := setNice(p.PID, 19); err != nil {
		t.Errorf("setNice() of an exited process = %v, want nil", err)
	}
}

func TestDiedDependsOnlyOnEtcd(t *testing.T) {
	lab := &Lab{dir: t.TempDir()}
	processes := map[string]process{"worker1": startSleeper(t), "etcd": startSleeper(t)}
	for name, p := range processes {
		record, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		if err := writeFile(lab.path("processes", name), record); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"worker1", "etcd"} {
		if err := processes[name].kill(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, want := lab.died(), name == "etcd"; got != want {
			t.Errorf("without %s died() = %t, want %t", name, got, want)
		}
	}
}
