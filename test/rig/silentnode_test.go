//go:build rig

package rig

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// graceBound is a silent node's 30 s, plus the 3 s in which directors notice it.
	graceBound = 33 * time.Second
	// synBound covers the first retransmission of a SYN after those 3 s, which comes at 7 s at the latest.
	synBound = 8 * time.Second
	// longPause fails the check of a node. briefPause does not, so only the election can have the node's pod ejected.
	longPause, briefPause = 4 * time.Second, 600 * time.Millisecond
	// workerPod is the only pod behind the IPv6 VIP. The IPv4 VIP also has one on each director.
	workerPod        = "on-worker"
	readExpireNodest = "cat /proc/sys/net/ipv4/vs/expire_nodest_conn"
)

type silentNodeSite struct {
	pool
	worker *rigtest.Node
}

func TestSilentNode(t *testing.T) {
	rigtest.Long(t)
	s := silentNodeSite{pool: pool{rigtest.New(t, quickSync)}}
	all, one := map[string]string{"app": "shell"}, map[string]string{"app": "shell", "single": "true"}
	for _, pod := range []string{"on-first", "on-second"} {
		node := s.AddDirector(t)
		node.Agent.Start(t)
		node.AddPod(t, pod, all)
	}
	s.worker = s.AddNode(t, network.Worker(1), nil)
	s.worker.Agent.Start(t)
	s.worker.AddDualStackPod(t, workerPod, one)
	selecting := func(labels map[string]string) func(*v1alpha1.VirtualServerSpec) {
		return func(spec *v1alpha1.VirtualServerSpec) {
			spec.HealthChecks, spec.RealServers, spec.PodSelector = nil, nil, &metav1.LabelSelector{MatchLabels: labels}
			spec.Scheduler = v1alpha1.SchedulerWeightedRoundRobin
		}
	}
	s.Serve(t, rigtest.Web("all", webVIP, selecting(all)), rigtest.Web("one", webVIP6, selecting(one)))
	s.awaitSynced(t)
	t.Run("a worker pauses", func(t *testing.T) {
		s.awaitAllNodes(t)
		s.keepsConnectionsInPause(t, s.worker, longPause)
	})
	t.Run("the active director pauses", func(t *testing.T) {
		s.awaitAllNodes(t)
		s.keepsConnectionsInPause(t, s.Holder(t, 0), longPause)
	})
	t.Run("the active director pauses briefly", func(t *testing.T) {
		s.awaitAllNodes(t)
		s.awaitSynced(t)
		s.keepsConnectionsInPause(t, s.Holder(t, 0), briefPause)
	})
	t.Run("a worker dies", s.resetsAfterGracePeriod)
}

func (s silentNodeSite) awaitAllNodes(t *testing.T) {
	t.Helper()
	s.AwaitCandidates(t)
	for _, node := range s.Directors {
		node.AwaitRealServers(t, webVIP, 3)
		node.AwaitRealServers(t, webVIP6, 1)
		awaitOutput(t, 5*time.Second, node.Name, readExpireNodest, "0", true)
	}
}

func (s silentNodeSite) keepsConnectionsInPause(t *testing.T, node *rigtest.Node, pause time.Duration) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	idle, busy := map[string]*load.Held{}, map[string]func() []error{}
	for _, vip := range []string{webVIP, webVIP6} {
		idle[vip] = s.Hold(t, rigtest.HTTP(vip), 6)
		busy[vip] = s.Hold(t, rigtest.HTTP(vip), 6).StartProbing(ctx, time.Second/2, rigtest.SlowResponse)
	}
	time.Sleep(syncDelay)
	witness := s.Directors[0]
	if witness == node {
		witness = s.Directors[1]
	}
	heal := node.Cut(t, network.LAN)
	time.Sleep(pause)
	// The pause ends only afterward, so a late result must not be awaited.
	awaitOutput(t, 0, witness.Name, "ipvsadm -Sn", " -w 0", true)
	heal()
	s.awaitAllNodes(t)
	stop()
	for vip, held := range idle {
		if lost := held.Probe(rigtest.SlowResponse); len(lost) > 0 {
			t.Errorf("%d of 6 idle connections to %s are lost: %v", len(lost), vip, lost[0])
		}
		if lost := busy[vip](); len(lost) > 0 {
			t.Errorf("%d of 6 busy connections to %s are lost: %v", len(lost), vip, lost[0])
		}
	}
}

// resetsAfterGracePeriod restarts both directors, which begins the period again, and then loses the active one, which must not.
func (s silentNodeSite) resetsAfterGracePeriod(t *testing.T) {
	s.awaitAllNodes(t)
	early, late := s.Hold(t, rigtest.HTTP(webVIP6), 1), []*load.Held{s.Hold(t, rigtest.HTTP(webVIP6), 1)}
	for len(late) < 2 {
		if held := s.Hold(t, rigtest.HTTP(webVIP), 1); held.Servers[0] == workerPod {
			late = append(late, held)
		}
	}
	time.Sleep(syncDelay)
	s.worker.Cut(t, network.All)
	died := time.Now()
	wantSYNsToMove(t)
	for _, node := range s.Directors {
		node.Director.Crash(t)
		node.Director.AwaitReady(t)
		awaitOutput(t, 5*time.Second, node.Name, readExpireNodest, "1", true)
	}
	restarted := time.Now()
	s.AwaitCandidates(t)
	_, successor := s.loseActive(t)
	t.Logf("the takeover has ended after %s", time.Since(died).Round(time.Second/10))
	time.Sleep(time.Until(died.Add(27 * time.Second)))
	if lost := early.Probe(time.Second); len(lost) == 0 || !errors.Is(lost[0], os.ErrDeadlineExceeded) {
		t.Errorf("after %s, a request ends with %v, want a timeout", time.Since(died), lost)
	}
	// The pod on the lost director is still in its own period.
	successor.AwaitRealServers(t, webVIP, 1)
	wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(webVIP), 6))
	time.Sleep(time.Until(restarted.Add(graceBound)))
	for _, held := range late {
		if lost := held.Probe(2 * time.Second); len(lost) == 0 || !errors.Is(lost[0], syscall.ECONNRESET) {
			t.Errorf("after %s, a request ends with %v, want a reset", time.Since(died), lost)
		}
	}
	awaitOutput(t, graceBound, successor.Name, readExpireNodest, "0", true)
}

// wantSYNsToMove connects before the directors notice a dead node, which therefore gets a third of the first SYNs.
func wantSYNsToMove(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), synBound)
	defer cancel()
	began, waits := time.Now(), make([]time.Duration, 6)
	var clients sync.WaitGroup
	for i := range waits {
		clients.Go(func() {
			conn, err := network.Dial(network.Client)(ctx, "tcp", rigtest.HTTP(webVIP))
			waits[i] = time.Since(began).Round(time.Second / 10)
			if err != nil {
				t.Errorf("a new connection has failed: %v", err)
				return
			}
			_ = conn.Close()
		})
	}
	clients.Wait()
	t.Logf("new connections have waited %v", waits)
	if slices.Max(waits) < load.Timeout {
		t.Error("no SYN went to the dead node")
	}
}
