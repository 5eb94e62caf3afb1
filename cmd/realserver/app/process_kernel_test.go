//go:build kernel

package app

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

const (
	vip  = "192.168.11.200"
	vip6 = "2001:db8:11::200"
	// configuredMessage is logged when the host is configured.
	configuredMessage = "Configured this host as a real server"
	// waitTimeout is long enough for an emulated guest.
	waitTimeout = time.Minute
)

// asProgram is the environment variable that makes the test binary run Main.
const asProgram = "REALSERVER_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		Main()
	}
	os.Exit(m.Run())
}

// host is a network namespace with eth0 and its own state directory.
type host struct {
	t   *testing.T
	ns  *netlab.NS
	dir string
}

func newHost(t *testing.T) host {
	return host{
		t: t, ns: netlab.NewNetwork(t).Host("192.168.11.135/24"),
		dir: filepath.Join(t.TempDir(), "realserver"),
	}
}

// program is a running realserver command.
type program struct {
	t              *testing.T
	stdout, stderr output
	cmd            *exec.Cmd          // set if it runs as a child process
	stop           context.CancelFunc // set if it runs in this process; acts like a signal
	exited         chan struct{}
	code           int
}

// output is a buffer that is safe for concurrent use.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(data []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(data)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (h host) command(args string) []string {
	return append(strings.Fields(args), "--state-dir", h.dir)
}

// start runs the program in this process, which is cheap.
func (h host) start(args string) *program {
	p := &program{t: h.t, exited: make(chan struct{})}
	ctx, stop := context.WithCancel(h.t.Context())
	p.stop = stop
	go func() {
		defer close(p.exited)
		err := h.ns.Do(func() error {
			p.code = run(ctx, h.command(args), &p.stdout, &p.stderr)
			return nil
		})
		if err != nil {
			h.t.Error(err)
		}
	}()
	h.t.Cleanup(func() {
		stop()
		<-p.exited
	})
	return p
}

// startProcess runs the program as a child process, which can be killed.
func (h host) startProcess(args string, change ...func(*exec.Cmd)) *program {
	h.t.Helper()
	p := &program{t: h.t, exited: make(chan struct{})}
	p.cmd = exec.Command("/proc/self/exe", h.command(args)...)
	p.cmd.Env = append(os.Environ(), asProgram+"=1")
	p.cmd.Stdout, p.cmd.Stderr = &p.stdout, &p.stderr
	for _, fn := range change {
		fn(p.cmd)
	}
	// A child inherits the namespace of the thread that starts it.
	if err := h.ns.Do(p.cmd.Start); err != nil {
		h.t.Fatal(err)
	}
	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait()
		p.code = p.cmd.ProcessState.ExitCode()
	}()
	h.t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.exited
	})
	return p
}

// wait returns the exit status.
func (p *program) wait() int {
	p.t.Helper()
	select {
	case <-p.exited:
		return p.code
	case <-time.After(waitTimeout):
		p.t.Fatalf("the program did not exit; output: %s%s", &p.stdout, &p.stderr)
		return -1
	}
}

// terminate ends the program as SIGTERM and SIGINT do.
func (p *program) terminate(t *testing.T) {
	t.Helper()
	p.stop()
	if code := p.wait(); code != 0 {
		t.Errorf("exit status %d; output: %s", code, &p.stderr)
	}
}

func (p *program) signal(s os.Signal) int {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
	return p.wait()
}

// crash runs the program until the host is configured, and then kills it.
func (h host) crash(args string) {
	h.t.Helper()
	p := h.startProcess("run " + args)
	p.waitForLog(configuredMessage)
	p.signal(syscall.SIGKILL)
}

// do runs the program to completion.
func (h host) do(args string, wantCode int) *program {
	h.t.Helper()
	p := h.start(args)
	if code := p.wait(); code != wantCode {
		h.t.Fatalf("realserver %s: exit status %d, want %d; output: %s%s", args, code, wantCode, &p.stdout, &p.stderr)
	}
	return p
}

// run starts the program and waits until the host is configured.
func (h host) run(args string) *program {
	h.t.Helper()
	p := h.start("run " + args)
	p.waitForLog(configuredMessage)
	return p
}

func (p *program) waitForLog(text string) {
	p.t.Helper()
	p.until("the log contains "+text, func() bool { return strings.Contains(p.stderr.String(), text) })
}

// until polls done while the program runs.
func (p *program) until(what string, done func() bool) {
	p.t.Helper()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	limit := time.After(waitTimeout)
	for !done() {
		select {
		case <-ticker.C:
		case <-p.exited:
			p.t.Fatalf("the program exited before %s; output: %s%s", what, &p.stdout, &p.stderr)
		case <-limit:
			p.t.Fatalf("timed out waiting until %s; output: %s%s", what, &p.stdout, &p.stderr)
		}
	}
}

var sysctls = []string{
	"ipv4/conf/all/arp_announce", "ipv4/conf/all/arp_ignore", "ipv4/conf/lo/arp_announce", "ipv4/conf/lo/arp_ignore",
}

// snapshot returns the ARP sysctls and the addresses on lo.
func (h host) snapshot() []string {
	h.t.Helper()
	var lines []string
	for _, name := range sysctls {
		lines = append(lines, name+" "+h.ns.Sysctl(name))
	}
	var onLo []string
	for _, a := range h.ns.Addresses("lo", netlink.FAMILY_ALL) {
		onLo = append(onLo, strings.TrimSpace(fmt.Sprintf("%s %s", a.IPNet, a.Label)))
	}
	slices.Sort(onLo)
	return append(lines, onLo...)
}

func (h host) expect(want []string) {
	h.t.Helper()
	if diff := cmp.Diff(want, h.snapshot()); diff != "" {
		h.t.Fatalf("host state (-want +got):\n%s", diff)
	}
}

// configured is the snapshot of a host that has vip and vip6.
var configured = []string{
	"ipv4/conf/all/arp_announce 2", "ipv4/conf/all/arp_ignore 1", "ipv4/conf/lo/arp_announce 2", "ipv4/conf/lo/arp_ignore 1",
	"127.0.0.1/8 lo", vip + "/32 lo:0", vip6 + "/128", "::1/128",
}

const bothVIPs = "--vip " + vip + " --vip " + vip6

func (h host) removeAddress(addr string) {
	h.t.Helper()
	ip := netip.MustParseAddr(addr)
	address := &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(ip.BitLen(), ip.BitLen())}}
	if err := h.ns.Links().AddrDel(h.ns.Link("lo"), address); err != nil {
		h.t.Fatal(err)
	}
}

func TestOriginalConfigurationIsRestored(t *testing.T) {
	tests := map[string]func(host){
		"at the end of run": func(h host) {
			h.run(bothVIPs).terminate(h.t)
		},
		"after a crash and stop": func(h host) {
			h.crash(bothVIPs)
			h.do("stop", 0)
		},
		"after a crash and another run": func(h host) {
			h.crash(bothVIPs)
			h.run(bothVIPs).terminate(h.t)
		},
		"after a crash, a crash of another run and stop": func(h host) {
			h.crash(bothVIPs)
			h.crash("--vip " + vip)
			h.do("stop", 0)
		},
		"after run --once and stop": func(h host) {
			h.do("run --once "+bothVIPs, 0)
			h.do("stop", 0)
			h.do("status", exitNotConfigured)
			h.do("stop", 0)
		},
		"when a sysctl was changed in between": func(h host) {
			p := h.run(bothVIPs + " --check-interval 100ms")
			h.ns.SetSysctl("ipv4/conf/lo/arp_ignore", "0")
			h.ns.SetSysctl("ipv4/conf/all/arp_ignore", "0")
			p.until("the sysctls are repaired", func() bool {
				return h.ns.Sysctl("ipv4/conf/lo/arp_ignore") == "1" && h.ns.Sysctl("ipv4/conf/all/arp_ignore") == "1"
			})
			p.terminate(h.t)
		},
	}
	for name, steps := range tests {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			// These values differ from the kernel's defaults, and one of them needs no change.
			h.ns.SetSysctl("ipv4/conf/all/arp_announce", "1")
			h.ns.SetSysctl("ipv4/conf/all/arp_ignore", "3")
			h.ns.SetSysctl("ipv4/conf/lo/arp_ignore", "2")
			before := h.snapshot()
			steps(h)
			h.expect(before)
		})
	}
}

func TestSignalsRestoreAndExit(t *testing.T) {
	for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		h := newHost(t)
		before := h.snapshot()
		p := h.startProcess("run " + bothVIPs)
		p.waitForLog(configuredMessage)
		h.expect(configured)
		if code := p.signal(signal); code != 0 {
			t.Errorf("%v: exit status %d; output: %s", signal, code, &p.stderr)
		}
		h.expect(before)
	}
}

func TestRunConfiguresHost(t *testing.T) {
	h := newHost(t)
	h.run(bothVIPs)
	h.expect(configured)
	status := h.do("status", 0).stdout.String()
	for _, want := range []string{vip + " on lo:0", vip6 + " on lo\n", "net.ipv4.conf.all.arp_ignore = 1 (originally 0)", fmt.Sprintf("process %d", os.Getpid())} {
		if !strings.Contains(status, want) {
			t.Errorf("the status lacks %q: %s", want, status)
		}
	}
}

func TestRunAdoptsStateAfterCrash(t *testing.T) {
	h := newHost(t)
	h.crash(bothVIPs)
	h.expect(configured)
	if status := h.do("status", 0).stdout.String(); !strings.Contains(status, "No process maintains this configuration") {
		t.Errorf("unexpected status: %s", status)
	}
	p := h.run(bothVIPs)
	h.expect(configured)
	if log := p.stderr.String(); strings.Contains(log, "found=") {
		t.Errorf("the adoption changed the host: %s", log)
	}
}

func TestRunRemovesVIPThatIsNoLongerListed(t *testing.T) {
	h := newHost(t)
	h.do("run --once "+bothVIPs+" --vip 192.168.11.201", 0)
	h.run(bothVIPs)
	h.expect(configured)
}

func TestRunRepairs(t *testing.T) {
	h := newHost(t)
	p := h.run(bothVIPs + " --check-interval 100ms")
	for _, addr := range []string{vip, vip6} {
		h.removeAddress(addr)
		p.waitForLog("msg=Repaired what=" + addr)
	}
	for _, name := range sysctls {
		h.ns.SetSysctl(name, "0")
		p.waitForLog("msg=Repaired what=net." + strings.ReplaceAll(name, "/", "."))
	}
	h.expect(configured)
}

func TestRunRepairsAddressBeforeNextCheck(t *testing.T) {
	h := newHost(t)
	p := h.run(bothVIPs + " --check-interval 1h")
	h.removeAddress(vip)
	p.waitForLog("msg=Repaired what=" + vip)
	h.expect(configured)
}

func TestStatusListsProblems(t *testing.T) {
	h := newHost(t)
	h.do("run --once "+bothVIPs, 0)
	h.removeAddress(vip)
	if status := h.do("status", exitNotConfigured).stdout.String(); !strings.Contains(status, "problem: "+vip+": not on lo") {
		t.Errorf("unexpected status: %s", status)
	}
	h.do("run --once "+bothVIPs, 0)
	h.expect(configured)
	h.ns.SetSysctl("ipv4/conf/all/arp_announce", "0")
	if status := h.do("status", exitNotConfigured).stdout.String(); !strings.Contains(status, "problem: net.ipv4.conf.all.arp_announce: 0") {
		t.Errorf("unexpected status: %s", status)
	}
}

func TestPreexistingVIPIsKept(t *testing.T) {
	h := newHost(t)
	h.ns.Address("lo", vip+"/32")
	before := h.snapshot()
	h.do("run --once "+bothVIPs, 0)
	h.do("status", 0)
	h.do("stop", 0)
	h.expect(before)
}

func TestHostAddressIsRejectedAsVIP(t *testing.T) {
	h := newHost(t)
	before := h.snapshot()
	p := h.do("run --vip "+vip+" --vip 192.168.11.135", exitFailure)
	if got := p.stderr.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "192.168.11.135 is the host's own address on eth0") {
		t.Errorf("unexpected error output: %s", got)
	}
	h.expect(before)
}

func TestSecondProcessIsRejected(t *testing.T) {
	h := newHost(t)
	h.run(bothVIPs)
	for _, args := range []string{"run --vip 192.168.11.201", "run --once --vip 192.168.11.201", "stop"} {
		got := h.do(args, exitFailure).stderr.String()
		if strings.Count(got, "\n") != 1 || !strings.Contains(got, fmt.Sprintf("process %d", os.Getpid())) {
			t.Errorf("%s: unexpected error output: %s", args, got)
		}
	}
	h.expect(configured)
}

func TestMissingCapabilityChangesNothing(t *testing.T) {
	h := newHost(t)
	nobody := func(cmd *exec.Cmd) {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	for _, args := range []string{"run " + bothVIPs, "stop"} {
		p := h.startProcess(args, nobody)
		if code := p.wait(); code != exitFailure || strings.Count(p.stderr.String(), "\n") != 1 || !strings.Contains(p.stderr.String(), "NET_ADMIN") {
			t.Errorf("%s: exit %d, %s", args, code, &p.stderr)
		}
	}
	if _, err := os.Stat(h.dir); !os.IsNotExist(err) {
		t.Errorf("the state directory was created: %v", err)
	}
}
