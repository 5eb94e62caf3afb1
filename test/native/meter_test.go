//go:build rig

package native

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/profiling"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// process is a program whose cost is measured.
type process struct {
	name, host string
	pid        func() int
	// daemon is nil for another project's program.
	daemon *rigtest.Daemon
}

func processOf(name string, node *rigtest.Node, daemon *rigtest.Daemon) *process {
	return &process{name: name, host: node.Name, pid: daemon.PID, daemon: daemon}
}

// cost is what a process has used.
type cost struct {
	cpuMillis, allocatedBytes float64
	// apiBytes are those received from the API server, with TLS.
	apiBytes float64
}

type costs map[*process]cost

// per returns the cost of one of several equal parts.
func (c costs) per(parts float64) costs {
	each := costs{}
	for p, all := range c {
		each[p] = cost{all.cpuMillis / parts, all.allocatedBytes / parts, all.apiBytes / parts}
	}
	return each
}

// sum adds the first groups of all matches of a pattern.
func sum(t *testing.T, text, pattern string) (total float64) {
	t.Helper()
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	if len(matches) == 0 {
		t.Fatalf("nothing matches %s in:\n%.2000s", pattern, text)
	}
	for _, match := range matches {
		value, err := strconv.ParseFloat(match[1], 64)
		rigtest.Must(t, err)
		total += value
	}
	return total
}

func (p *process) debug(ctx context.Context, path string) (string, error) {
	return network.Run(ctx, "", "", "curl", "-sSf", "--unix-socket", profiling.Socket(p.pid()), "http://localhost"+path)
}

func (p *process) cpuMillis(t *testing.T) float64 {
	t.Helper()
	return cpuMillis(t, p.pid())
}

func cpuMillis(t *testing.T, pid int) float64 {
	t.Helper()
	// This is the clock of clock_getcpuclockid(3). It includes the threads that have exited.
	const schedulerClock = 2
	var used unix.Timespec
	rigtest.Must(t, unix.ClockGettime(int32(^pid<<3|schedulerClock), &used))
	return float64(used.Nano()) / 1e6
}

func (p *process) used(t *testing.T) cost {
	t.Helper()
	total := cost{cpuMillis: p.cpuMillis(t)}
	sockets := rigtest.Sh(t, p.host, "ss -tinpO dst "+network.APIServer)
	total.apiBytes = sum(t, sockets, fmt.Sprintf(`pid=%d,.*bytes_received:(\d+)`, p.pid()))
	if p.daemon != nil {
		text, err := p.debug(t.Context(), "/allocated")
		rigtest.Must(t, err)
		total.allocatedBytes = sum(t, text, `(\d+)`)
	}
	return total
}

// measure returns what each process uses during a phase, including its idle cost.
func measure(t *testing.T, phase string, processes []*process, run func()) costs {
	t.Helper()
	all := costs{}
	var profilers sync.WaitGroup
	defer profilers.Wait()
	for _, p := range processes {
		all[p] = p.used(t)
		profilers.Go(func() { p.saveProfile(t, phase, "profile?seconds=15") })
	}
	run()
	for p, before := range all {
		now := p.used(t)
		all[p] = cost{now.cpuMillis - before.cpuMillis, now.allocatedBytes - before.allocatedBytes, now.apiBytes - before.apiBytes}
	}
	return all
}

// saveProfile does nothing without the flag -profiles.
func (p *process) saveProfile(t *testing.T, phase, profile string) {
	if *profiles == "" || p.daemon == nil {
		return
	}
	content, err := p.debug(t.Context(), "/debug/pprof/"+profile)
	file := filepath.Join(*profiles, strings.ReplaceAll(phase+" "+p.name, " ", "-")+".pprof")
	if err := errors.Join(err, harness.WriteFile(file, []byte(content))); err != nil {
		t.Error(err)
	}
}

// memoryMiB returns the resident memory without the pages of files, which a cgroup can reclaim. It is 0 after the exit.
func memoryMiB(pid int) float64 {
	var size, resident, shared int
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	_, _ = fmt.Sscan(string(text), &size, &resident, &shared)
	return float64((resident-shared)*os.Getpagesize()) / (1 << 20)
}

// watchMemory samples the processes until the returned function is called, which returns their peaks in MiB.
func watchMemory(t *testing.T, processes []*process) (stop func() map[*process]float64) {
	ctx, cancel := context.WithCancel(t.Context())
	pids, peaks := map[*process]int{}, map[*process]float64{}
	for _, p := range processes {
		pids[p] = p.pid()
	}
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for waiting.For(ctx, 50*time.Millisecond) == nil {
			for p, pid := range pids {
				peaks[p] = max(peaks[p], memoryMiB(pid))
			}
		}
	})
	return func() map[*process]float64 {
		cancel()
		sampler.Wait()
		return peaks
	}
}

// Patterns of the series that tests add up. Statuses use PATCH, and Leases PUT.
const (
	statusWrites = `rest_client_requests_total\{.*method="PATCH".*\}`
	reconciles   = `controller_runtime_reconcile_total\{.*\}`
)

func (p *process) total(t *testing.T, series string) float64 {
	t.Helper()
	text, err := p.daemon.Exposition(t.Context())
	rigtest.Must(t, err)
	return sum(t, text, `\n`+series+` (\S+)`)
}

// arpFrames counts what a node sends. Announcements are those with a VIP as their sender.
type arpFrames struct{ all, announcements, gratuitous float64 }

// minBroadcasts keeps a count from falling between two rounds of announcements.
const minBroadcasts = 20

// countARP counts a node's frames on the LAN until the returned function is called, which waits for minBroadcasts.
func countARP(t *testing.T, node *rigtest.Node) (stop func() arpFrames) {
	t.Helper()
	const rules = `table netdev frames {
		chain count {
			type filter hook ingress device "n-%s" priority 0
			ether type arp counter comment "all"
			arp saddr ip %s counter comment "announcements"
			arp saddr ip %[2]s arp daddr ip %[2]s ether daddr ff:ff:ff:ff:ff:ff counter comment "gratuitous"
		}
	}`
	_, err := network.Run(t.Context(), "", fmt.Sprintf(rules, node.Name, simulation.VIPRange), "nft", "-f", "-")
	rigtest.Must(t, err)
	return func() (frames arpFrames) {
		defer rigtest.Sh(t, "", "nft delete table netdev frames")
		rigtest.Eventually(t, 2*time.Minute, func() error {
			listing := rigtest.Sh(t, "", "nft list table netdev frames")
			count := func(name string) float64 { return sum(t, listing, `packets (\d+) bytes \d+ comment "`+name) }
			frames = arpFrames{count("all"), count("announcements"), count("gratuitous")}
			if frames.gratuitous < minBroadcasts {
				return fmt.Errorf("%s has sent only %+v", node, frames)
			}
			return nil
		})
		return frames
	}
}
