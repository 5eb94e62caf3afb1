//go:build rig

package native

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func startKeepalived(t *testing.T, host, config string) {
	t.Helper()
	command, err := programs.KeepalivedCommand(host, config, "--vrrp")
	rigtest.Must(t, err)
	_, err = network.Start(host, host, command...)
	rigtest.Must(t, err)
}

// vrrpPair is a pair of hosts on which keepalived holds one VIP. They have an L2 network of their own and
// are not nodes, so that they and the directors cause no work for each other.
type vrrpPair []string

const vrrpVIP = "192.168.11.200"

func newVRRPPair(t *testing.T, heartbeat time.Duration) vrrpPair {
	t.Helper()
	const bridge = "vrrp"
	t.Setenv(programs.Keepalived.Env(), strings.Join(rigtest.Debian("keepalived"), " "))
	addBridge(t, bridge)
	pair := vrrpPair{"vrrp1", "vrrp2"}
	for i, name := range pair {
		host := network.Plain(name, 50+i)
		host.Bridge = bridge
		rigtest.Must(t, network.Add(t.Context(), host))
		startKeepalived(t, name, fmt.Sprintf(vrrpConfig, "", vrrpPriority, heartbeat.Seconds(), vrrpVIP, ""))
	}
	return pair
}

// activeFirst returns the master and then the backup.
func (v vrrpPair) activeFirst(t *testing.T) []string {
	t.Helper()
	var masters, backups []string
	for _, host := range v {
		if strings.Contains(rigtest.Sh(t, host, "ip -4 address"), vrrpVIP+"/") {
			masters = append(masters, host)
		} else {
			backups = append(backups, host)
		}
	}
	if len(masters) != 1 {
		t.Fatalf("keepalived's VIP is on the hosts %v, want one", masters)
	}
	return slices.Concat(masters, backups)
}

// sum adds a figure of keepalived's two processes on a host: the one for VRRP, and its parent.
func (vrrpPair) sum(t *testing.T, host string, figure func(pid int) float64) (total float64) {
	t.Helper()
	pids, err := network.Processes(host)
	if err != nil || len(pids) != 2 {
		t.Fatalf("%s has the processes %v (%v), want keepalived's two", host, pids, err)
	}
	for _, pid := range pids {
		total += figure(pid)
	}
	return total
}

// cpuMillis returns the CPU time that keepalived has used on each host.
func (v vrrpPair) cpuMillis(t *testing.T) map[string]float64 {
	t.Helper()
	used := map[string]float64{}
	for _, host := range v {
		used[host] = v.sum(t, host, func(pid int) float64 { return cpuMillis(t, pid) })
	}
	return used
}

func (v vrrpPair) stop(t *testing.T) {
	t.Helper()
	for _, host := range v {
		pids, err := network.Processes(host)
		rigtest.Must(t, err)
		rigtest.Must(t, network.Signal(pids, syscall.SIGKILL))
	}
}
