//go:build rig

package rig

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestServing runs scenarios on one director. They run in parallel, each on a VIP of its own.
func TestServing(t *testing.T) {
	r := rigtest.New(t)
	r.AddDirector(t).Director.AwaitReady(t)
	for _, scenario := range []struct {
		name string
		run  func(*testing.T, *rigtest.Rig)
	}{
		{"a removed real server drains", drainsRemovedServer},
		{"a server that reports a shutdown loses no request", followsReadinessPage},
		{"forwards by weight", forwardsByWeight},
		{"a conflict names the older VirtualServer", reportsConflict},
		{"a missing scheduler affects only its VirtualServer", reportsMissingScheduler},
		{"repairs drift and leaves foreign services alone", repairsDrift},
		{"the node's ports are unreachable through a VIP", guardsNodePorts},
		{"a failing server is removed and added again", removesFailingServer},
		{"a server without the VIP gets no connections", detectsMissingVIP},
		{"realserver maintains the VIP and restores the host", maintainsRealServer},
	} {
		t.Run(scenario.name, func(t *testing.T) {
			t.Parallel()
			scenario.run(t, r)
		})
	}
}

func forwardsByWeight(t *testing.T, r *rigtest.Rig) {
	for name, vip := range map[string]string{"ipv4": "192.168.11.201", "ipv6": "fd00:11::201"} {
		r.Serve(t, rigtest.Web(name, vip))
		wantAnswers(t, rigtest.HTTP(vip), map[string]int{network.RS1: 20, network.RS2: 40})
	}
}

func reportsConflict(t *testing.T, r *rigtest.Rig) {
	r.Serve(t, rigtest.Web("older", "192.168.11.204"))
	// Creation timestamps have a resolution of one second, and the guest's clock may outrun the API server's.
	older := r.VirtualServer(t, "older").CreationTimestamp
	rigtest.Eventually(t, time.Minute, func() error {
		trial := rigtest.Web("newer", "192.168.11.204")
		rigtest.Must(t, r.API.Create(t.Context(), trial, client.DryRunAll))
		if !older.Before(&trial.CreationTimestamp) {
			return errors.New("the API server's clock has not advanced")
		}
		return nil
	})
	r.Create(t, rigtest.Web("newer", "192.168.11.204"))
	wantMentions(t, r.AwaitCondition(t, "newer", v1alpha1.ConditionAccepted, v1alpha1.ReasonConflict), "default/older")
	if !meta.IsStatusConditionTrue(r.VirtualServer(t, "older").Status.Conditions, v1alpha1.ConditionReady) {
		t.Error("the older VirtualServer is no longer Ready")
	}
}

func reportsMissingScheduler(t *testing.T, r *rigtest.Rig) {
	r.Create(t, rigtest.Web("twos", "192.168.11.205", func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = rigtest.MissingScheduler }))
	wantMentions(t, r.AwaitCondition(t, "twos", v1alpha1.ConditionProgrammed, v1alpha1.ReasonSchedulerUnavailable), "ip_vs_twos")
	r.Serve(t, rigtest.Web("beside-twos", "192.168.11.206"))
}

func repairsDrift(t *testing.T, r *rigtest.Rig) {
	const vip, foreign = "192.168.11.207", "192.168.11.250:80"
	service := rigtest.HTTP(vip)
	r.Serve(t, rigtest.Web("drift", vip))
	rigtest.Sh(t, network.Director1, "ipvsadm -A -t "+foreign+" -s rr && ipvsadm -d -t "+service+" -r "+rigtest.HTTP(rigtest.RS1IP))
	awaitOutput(t, 90*time.Second, network.Director1, "ipvsadm -Ln -t "+service, rigtest.RS1IP, true)
	rigtest.Sh(t, network.Director1, "ipvsadm -D -t "+service)
	awaitOutput(t, 90*time.Second, network.Director1, "ipvsadm -Ln", service, true)
	awaitOutput(t, 0, network.Director1, "ipvsadm -Ln", foreign, true)
}

func guardsNodePorts(t *testing.T, r *rigtest.Rig) {
	const vip = "192.168.11.208"
	r.Serve(t, rigtest.Web("guarded", vip))
	// Like the kubelet, this server listens on every address of the node, including the VIPs.
	rigtest.Respond(t, network.Director1, ":10250")
	wantAnswers(t, r.Directors[0].IP()+":10250", map[string]int{network.Director1: 1})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if conn, err := network.Dial(network.Client)(ctx, "tcp", vip+":10250"); err == nil {
		_ = conn.Close()
		t.Error("a port of the node is reachable through the VIP")
	}
	rigtest.Sh(t, network.Client, "busybox ping -c 1 -W 5 "+vip)
}

func drainsRemovedServer(t *testing.T, r *rigtest.Rig) {
	const vip = "192.168.11.209"
	vs := rigtest.Web("drained", vip)
	r.Serve(t, vs)
	r.Hold(t, rigtest.HTTP(vip), 3) // One of three connections goes to rs1.
	r.Patch(t, vs, fmt.Sprintf(`{"spec":{"realServers":[{"address":%q,"weight":2}]}}`, rigtest.RS2IP))
	entry := "-t " + rigtest.HTTP(vip) + " -r " + rigtest.HTTP(rigtest.RS1IP)
	awaitOutput(t, time.Minute, network.Director1, "ipvsadm -Sn", entry+" -g -w 0", true)
	awaitOutput(t, 90*time.Second, network.Director1, "ipvsadm -Sn", entry, false)
}

func maintainsRealServer(t *testing.T, _ *rigtest.Rig) {
	// No other scenario changes this host.
	const host, vip = network.Far, "192.168.11.210"
	const addresses = "ip -o -4 address show dev lo"
	const state = addresses + "; cd /proc/sys/net/ipv4/conf; cat lo/arp_ignore lo/arp_announce all/arp_ignore all/arp_announce"
	program, stateDir := network.BinDir+"/realserver", "--state-dir="+network.StateDir(host)
	before := rigtest.Sh(t, host, state)
	process := rigtest.Start(t, host, program, "run", stateDir, "--vip", vip, "--check-interval", "1s")
	awaitOutput(t, 20*time.Second, host, addresses, vip+"/32", true)
	rigtest.Sh(t, host, "ip address del "+vip+"/32 dev lo")
	awaitOutput(t, 20*time.Second, host, addresses, vip+"/32", true)

	rigtest.Terminate(t, process, syscall.SIGKILL)
	awaitOutput(t, 0, host, addresses, vip+"/32", true)
	rigtest.Sh(t, host, program+" stop "+stateDir)
	if diff := cmp.Diff(before, rigtest.Sh(t, host, state)); diff != "" {
		t.Errorf("lo and its sysctls after realserver stop (-before +after):\n%s", diff)
	}
}
