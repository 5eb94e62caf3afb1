//go:build rig

package native

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// restWarmUp lets most repeated announcements and the first probes pass.
	restWarmUp = 10 * time.Second
	// restSample is the interval of a director's audits.
	restSample = 30 * time.Second
	// restHeartbeat is the directors' default.
	restHeartbeat = 50 * time.Millisecond
	// Each type of check gets restCheckedVIPs with 10 hosts each.
	restCheckedVIPs, restCheckInterval = 25, 3 * time.Second
)

// restBench adds load to each pool in steps, and has a column for each pool.
type restBench struct {
	pools []*pool
	table *table
	// processes has the active director of each pool, its standby, and later its agent.
	processes map[*pool][]*process
	// vrrp runs only in the first step, because keepalived cannot balance without the kernel's IPVS.
	vrrp vrrpPair
}

// restUsage is per second.
type restUsage struct {
	costs costs
	// checks counts those of each pool's active director.
	checks map[*pool]float64
	// vrrpMillis is keepalived's CPU time on each of its hosts.
	vrrpMillis map[string]float64
}

func TestBenchRest(t *testing.T) {
	rigtest.Long(t)
	r := newSite(t)
	rigtest.Respond(t, farm, ":80")
	b := restBench{pools: newPools(t, r, 2), table: newTable("Cost"), processes: map[*pool][]*process{}}
	defer b.table.publish(t, "rest", "bench-rest")
	for _, p := range b.pools {
		for i, role := range []string{"active", "standby"} {
			b.processes[p] = append(b.processes[p], processOf(string(p.version)+role, p.directors[i], p.directors[i].Director))
		}
		p.serve(t, p.hosts(1, v1alpha1.HealthCheckTCP, 10*time.Second)...)
	}
	b.vrrp = newVRRPPair(t, restHeartbeat)
	b.setIdle(t, "One VIP", b.sample(t, "hosts"))
	b.vrrp.stop(t)
	b.vrrp = nil

	for i, p := range b.pools {
		worker := addNode(t, r, network.Worker(1+i), nil)
		p.version.install(worker)
		worker.Agent.Start(t)
		worker.AddPod(t, fmt.Sprint("pod-", i), p.labels())
		b.processes[p] = append(b.processes[p], processOf(string(p.version)+"agent", worker, worker.Agent))
		p.serve(t, p.pods())
	}
	before := b.sample(t, "pods")
	b.setIdle(t, "With a routed pod", before)

	var checked []*v1alpha1.VirtualServer
	for _, check := range []v1alpha1.HealthCheckType{v1alpha1.HealthCheckTCP, v1alpha1.HealthCheckHTTP} {
		for _, p := range b.pools {
			servers := p.hosts(restCheckedVIPs, check, restCheckInterval)
			p.serve(t, servers...)
			checked = append(checked, servers...)
		}
		after := b.sample(t, string(check))
		b.setChecks(t, check, before, after)
		before = after
	}

	for _, vs := range checked {
		rigtest.Must(t, r.API.Delete(t.Context(), vs))
	}
	// These VIPs have the first one's hosts and check, so they add no probes.
	for _, p := range b.pools {
		var servers []*v1alpha1.VirtualServer
		for range 498 {
			servers = append(servers, p.hosts(1, v1alpha1.HealthCheckTCP, 10*time.Second)...)
		}
		p.serve(t, servers...)
	}
	many := b.sample(t, "many")
	b.setIdle(t, "500 VIPs", many)
	b.set(t, "500 VIPs: checks per second", func(p *pool) float64 { return many.checks[p] })
}

// setChecks divides by the configured checks, so that a version gains nothing by sending more of them.
func (b *restBench) setChecks(t *testing.T, check v1alpha1.HealthCheckType, before, after restUsage) {
	t.Helper()
	configured := 10 * restCheckedVIPs / restCheckInterval.Seconds()
	b.set(t, fmt.Sprintf("CPU per configured %s check, µs", check), func(p *pool) float64 {
		active := b.processes[p][0]
		return 1000 * (after.costs[active].cpuMillis - before.costs[active].cpuMillis) / configured
	})
	b.set(t, fmt.Sprintf("%s checks sent per 100 configured", check), func(p *pool) float64 {
		return 100 * (after.checks[p] - before.checks[p]) / configured
	})
}

func (b *restBench) sample(t *testing.T, phase string) restUsage {
	t.Helper()
	time.Sleep(restWarmUp)
	rules := ""
	for _, p := range b.pools {
		rules += "tcp flags syn tcp dport 80 ip saddr " + p.directors[0].IP() + " counter; "
	}
	rigtest.Sh(t, farm, "nft 'table ip checks { chain count { type filter hook input priority 0; "+rules+"}; }'")
	all := slices.Concat(slices.Collect(maps.Values(b.processes))...)
	used := restUsage{checks: map[*pool]float64{}, vrrpMillis: map[string]float64{}}
	used.costs = measure(t, phase, all, func() {
		before := b.vrrp.cpuMillis(t)
		time.Sleep(restSample)
		for host, after := range b.vrrp.cpuMillis(t) {
			used.vrrpMillis[host] = (after - before[host]) / restSample.Seconds()
		}
	}).per(restSample.Seconds())
	listing := rigtest.Sh(t, farm, "nft list table ip checks && nft delete table ip checks")
	for _, p := range b.pools {
		used.checks[p] = sum(t, listing, p.directors[0].IP()+` counter packets (\d+)`) / restSample.Seconds()
	}
	return used
}

func (b *restBench) setIdle(t *testing.T, step string, used restUsage) {
	t.Helper()
	cpuRow := func(i int) string {
		return step + ": CPU of the " + []string{"active director", "standby", "agent"}[i] + ", ms/s"
	}
	memoryRow := step + ": memory of the active director, MiB"
	for i := range b.processes[b.pools[0]] {
		b.set(t, cpuRow(i), func(p *pool) float64 { return used.costs[b.processes[p][i]].cpuMillis })
	}
	b.set(t, memoryRow, func(p *pool) float64 { return memoryMiB(b.processes[p][0].pid()) })
	if b.vrrp != nil {
		hosts := b.vrrp.activeFirst(t)
		for i, host := range hosts {
			b.table.set(cpuRow(i), "keepalived", "%.1f", used.vrrpMillis[host])
		}
		b.table.set(memoryRow, "keepalived", "%.1f", b.vrrp.sum(t, hosts[0], memoryMiB))
	}
	for _, p := range b.pools {
		b.processes[p][0].saveProfile(t, step+" heap", "heap?gc=1")
	}
}

func (b *restBench) set(t *testing.T, row string, value func(*pool) float64) {
	t.Helper()
	first := value(b.pools[0])
	b.table.set(row, b.pools[0].version.column(t), "%.1f", first)
	for _, p := range b.pools[1:] {
		b.table.set(row, p.version.column(t), "%.1f (%.2f×)", value(p), value(p)/first)
	}
}
