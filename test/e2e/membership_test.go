//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// membership covers a node that joins and leaves the pool.
func membership(t *testing.T, s *suite) {
	s.runScenarios(t, []scenario{
		{"a second director reports missing IPVS and then becomes a standby", joinsAsStandby, quick},
		{"a node that leaves the pool is restored", restoresNode, quick},
	})
}

// macAddresses holds the MAC address of each director node on the VIPs' network.
var macAddresses = map[string]string{director1: "52:54:00:11:00:15", director2: "52:54:00:11:00:16"}

// wantNeighbor flushes the client's neighbor table, and expects a VIP to resolve to the given node.
func (s *suite) wantNeighbor(t *testing.T, vip, node string) {
	t.Helper()
	await(t, 30*time.Second, func() string {
		answers := s.run(t, cluster.Client, "sh", "-c", "ip neigh flush dev eth0; busybox ping -c 1 -W 3 "+vip+" >/dev/null; ip neigh show "+vip)
		if strings.Contains(answers, macAddresses[peerOf(node)]) {
			t.Fatalf("the client's neighbor entry is %q, which is %s, want %s", answers, peerOf(node), node)
		}
		if strings.Contains(answers, macAddresses[node]) {
			return ""
		}
		return fmt.Sprintf("the client's neighbor entry is %q, want the MAC address of %s", answers, node)
	})
}

// withoutIPVS unloads IPVS on a node and disables module loading until the returned function is
// called or the test ends. It fails if IPVS is in use.
func (s *suite) withoutIPVS(t *testing.T, node string) (restore func()) {
	t.Helper()
	loader := strings.TrimSpace(s.run(t, node, "cat", "/proc/sys/kernel/modprobe"))
	s.run(t, node, "sh", "-c", "echo /bin/false > /proc/sys/kernel/modprobe; "+
		"for module in $(awk '/^ip_vs_/ {print $1}' /proc/modules) ip_vs; do rmmod $module; done; ! grep ip_vs /proc/modules")
	restore = sync.OnceFunc(func() {
		if _, err := s.lab.Output(context.Background(), node, "sh", "-c", "echo "+loader+" > /proc/sys/kernel/modprobe"); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(restore)
	return restore
}

// wantIPVSUnavailable expects a director without IPVS to keep running and report the cause. It then
// calls restore, and the same process must become ready.
func (s *suite) wantIPVSUnavailable(t *testing.T, node string, restore func()) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		var director v1alpha1.Director
		if err := s.api.Get(t.Context(), types.NamespacedName{Name: node}, &director); err != nil {
			return err.Error()
		}
		condition := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionIPVSAvailable)
		if condition != nil && condition.Status == metav1.ConditionFalse && condition.Reason == v1alpha1.ReasonIPVSUnavailable {
			return ""
		}
		return fmt.Sprintf("condition IPVSAvailable is %+v", condition)
	})
	s.awaitWarning(t, node, v1alpha1.ReasonIPVSUnavailable)
	if s.directorReady(t, node) {
		t.Error("the pod is ready although IPVS is unavailable")
	}
	before := s.directorPID(node)
	restore()
	s.awaitDirector(t, node)
	if now := s.directorPID(node); before == "" || now != before {
		t.Errorf("the director's PID changed from %q to %q, want no restart", before, now)
	}
}

func joinsAsStandby(t *testing.T, s *suite) {
	const vip = "192.168.11.216"
	s.createReady(t, newVirtualServer("warm", vip))
	restore := s.withoutIPVS(t, director2)
	s.labelDirector2(t, new("true"))
	t.Cleanup(func() { s.labelDirector2(t, nil) })
	s.wantIPVSUnavailable(t, director2, restore)
	await(t, time.Minute, func() string {
		if strings.Contains(s.run(t, director2, "ipvsadm", "-Ln"), vip+":80") &&
			strings.Contains(s.run(t, director2, "ip", "-o", "address", "show", "dev", "dummy-lvs"), vip) {
			return ""
		}
		return "the second director has not programmed the VIP"
	})
	// The first director is no longer alone, so its kernel must stop answering for the VIP.
	await(t, time.Minute, func() string {
		if strings.Contains(s.run(t, director1, "ip", "-o", "address", "show", "dev", "eth0"), vip) {
			return "the VIP is still on the first director's interface"
		}
		return ""
	})
	// The kubelet can report the pod as ready before the director has written its status.
	await(t, 10*time.Second, func() string {
		var director v1alpha1.Director
		if err := s.api.Get(t.Context(), types.NamespacedName{Name: director2}, &director); err != nil {
			return err.Error()
		}
		if len(director.Status.Groups) != 0 {
			t.Fatalf("the second director has the groups %v, want none", director.Status.Groups)
		}
		if !meta.IsStatusConditionTrue(director.Status.Conditions, v1alpha1.ConditionReady) {
			return fmt.Sprintf("the second director's conditions are %+v, want Ready", director.Status.Conditions)
		}
		return ""
	})
	// Only the active director answers ARP.
	s.wantNeighbor(t, vip, director1)
}

func restoresNode(t *testing.T, s *suite) {
	state := func() string {
		return s.run(t, director2, "sh", "-c", "ip -o address show | grep -v 'cali\\|veth' | awk '{print $2, $4}'; "+
			"ipvsadm -Sn; nft list tables | grep lvs; cd /proc/sys/net/ipv4; "+
			"cat conf/eth0/arp_ignore conf/eth0/arp_announce conf/eth0/accept_local conf/eth0/rp_filter; true")
	}
	s.labelDirector2(t, nil)
	await(t, 3*time.Minute, func() string {
		if s.directorPID(director2) != "" {
			return "the director still runs on the node that left the pool"
		}
		return ""
	})
	before := state()
	s.labelDirector2(t, new("true"))
	s.awaitDirector(t, director2)
	await(t, time.Minute, func() string {
		if state() == before {
			return "the director has not changed the node yet"
		}
		return ""
	})
	s.labelDirector2(t, nil)
	await(t, 3*time.Minute, func() string {
		if after := state(); after != before {
			return "the node was not restored:\n" + after + "\nwant\n" + before
		}
		return ""
	})
}
