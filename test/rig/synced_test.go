//go:build rig

package rig

import (
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const shortTCPTimeout = 90

// shortTimeouts shortens the time after which a director without a transfer reports Synced.
func shortTimeouts(spec *v1alpha1.DirectorPoolSpec) {
	spec.IPVS.TCPTimeout, spec.IPVS.TCPFinTimeout, spec.IPVS.UDPTimeout = seconds(shortTCPTimeout), seconds(10), seconds(10)
}

func newPairWithShortTimeouts(t *testing.T) pool {
	t.Helper()
	p := pool{rigtest.New(t, quickSync, shortTimeouts)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP, func(spec *v1alpha1.VirtualServerSpec) { spec.HealthChecks = nil }))
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	return p
}

func syncReason(t *testing.T, node *rigtest.Node) string {
	t.Helper()
	return meta.FindStatusCondition(node.DirectorStatus(t).Conditions, v1alpha1.ConditionConnectionsSynced).Reason
}

// The active director's pod is replaced while a rebooted standby waits for its transfer.
func TestSyncedAfterARolloutDuringATransfer(t *testing.T) {
	rigtest.Long(t)
	p := newPairWithShortTimeouts(t)
	first, second := p.roles(t)
	second.PowerOff(t)
	held := p.Hold(t, rigtest.HTTP(webVIP), 10)
	// The rollout begins before the first pass. Dropping the requests only widens that window.
	rigtest.Sh(t, first.Name, "nft 'table inet requests { chain input { type filter hook input priority 0; udp length 36 udp dport 8848 drop; }; }'")
	second.PowerOn(t)
	second.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonCold)
	second.AwaitCondition(t, v1alpha1.ConditionCandidate, v1alpha1.ReasonCandidate)
	first.Director.Replace(t)
	p.AwaitHolder(t, second)
	rigtest.Sh(t, first.Name, "nft delete table inet requests")
	first.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	time.Sleep(20 * time.Second)
	if reason := syncReason(t, second); reason != v1alpha1.ReasonWarmedUp {
		t.Fatalf("a director without the idle connections reports %s", reason)
	}
	// The clients use their connections often enough to keep them.
	for syncReason(t, second) != v1alpha1.ReasonSynced {
		if lost := held.Probe(5 * time.Second); len(lost) > 0 {
			t.Fatalf("the relay has not kept the connections: %v", lost)
		}
		time.Sleep(shortTCPTimeout / 3 * time.Second)
	}
	first.PowerOff(t)
	if lost := held.Probe(5 * time.Second); len(lost) > 0 {
		t.Errorf("a reboot after the reason Synced has ended connections: %v", lost)
	}
}

// The guest's kernels need more than the sender's limit to list this table, except for the newest.
func TestSyncedWithALargeTable(t *testing.T) {
	rigtest.Long(t)
	const size, gossipPort = 330_000, 7956
	p := newPairWithShortTimeouts(t)
	first, second := p.roles(t)
	fillTable(t, second, 0, size)
	p.moveVIPs(t)
	time.Sleep(syncDelay)
	for _, node := range p.Directors {
		if reason := syncReason(t, node); reason != v1alpha1.ReasonSynced {
			t.Errorf("after the first handover, %s has all connections and reports %s", node, reason)
		}
	}

	first.PowerOff(t)
	first.Boot(t)
	capture := network.StateDir(first.Name) + "/heartbeats"
	dump := rigtest.Start(t, first.Name, "sh", "-c", fmt.Sprintf("exec tcpdump -Z root -l -tt -ni eth0 udp port %d and src host %s >%s", gossipPort, second.IP(), capture))
	transitions := second.Transitions(t)
	first.Director.Start(t)
	first.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonCold)
	cpu := cpuDuring(t, second, func() {
		t.Log(first.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonTransferIncomplete, v1alpha1.ReasonSynced).Message)
	})
	rigtest.Terminate(t, dump, syscall.SIGINT)
	// The first datagrams are those of the join.
	gaps := rigtest.Sh(t, "", `awk 'NR > 20 && $1 > 0 {if ($1-last > max) max = $1-last; n++} $1 > 0 {last = $1} END {print n, "datagrams, at most", max, "s apart"}' `+capture)
	t.Logf("the transfer took %s of the sender's CPU time; its gossip had %s", cpu, strings.TrimSpace(gaps))
	if after := second.Transitions(t); !maps.Equal(after, transitions) || first.Announces(t) {
		t.Errorf("the transfer has changed the roles: %v, then %v", transitions, after)
	}
	time.Sleep(shortTCPTimeout * time.Second)
	if reason := syncReason(t, first); reason != v1alpha1.ReasonSynced {
		t.Errorf("after the pool's tcpTimeout, the reason is %s", reason)
	}
}
