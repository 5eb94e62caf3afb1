//go:build e2e

package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// survivesEachProxyMode restarts kube-proxy and runs its cleanup while clients connect to routed
// pods. It uses the active director's node, which also has pods.
func survivesEachProxyMode(t *testing.T, s *suite) {
	s.restoreRouted(t)
	node := s.holder(t)
	restart := func(t *testing.T, mode string) {
		t.Helper()
		if err := s.lab.RestartProxy(context.Background(), node, mode); err != nil {
			t.Fatal(err)
		}
	}
	cleanUp := func(t *testing.T) {
		t.Helper()
		if err := s.lab.CleanUpProxy(t.Context(), node); err != nil {
			t.Fatal(err)
		}
	}
	for _, mode := range []string{cluster.ProxyIPTables, cluster.ProxyNFTables} {
		t.Run(mode, func(t *testing.T) {
			s.wantRoutedNoLoss(t, func() { cleanUp(t); restart(t, mode) })
			s.requestFromNodes(t, "in mode "+mode)
		})
	}
	t.Run(cluster.ProxyIPVS, func(t *testing.T) {
		s.wantRoutedNoLoss(t, func() { cleanUp(t) }) // Remove the rules of the previous mode.
		restart(t, cluster.ProxyIPVS)
		s.awaitMarks(t, true)
		s.wantRoutedNoLoss(t, func() { restart(t, cluster.ProxyIPVS) })
		s.requestFromNodes(t, "in mode ipvs")
		// This mode sets a sysctl that makes the kernel expire the connections of any deleted
		// service.
		open := s.holdRouted(t, sourcePorts())
		s.wantRoutedAnswers(t, func() { cleanUp(t) })
		t.Logf("%d of %d open connections were lost", len(open.Probe(10*time.Second)), openConnections)
	})
	restart(t, cluster.ProxyIPTables)
	s.awaitMarks(t, false)
}

// awaitMarks waits until both directors key the IPVS service only by firewall mark, or, if marked
// is false, only by address.
func (s *suite) awaitMarks(t *testing.T, marked bool) {
	t.Helper()
	for _, node := range []string{director1, director2} {
		await(t, 3*time.Minute, func() string {
			table := s.run(t, node, "ipvsadm", "-Ln")
			if strings.Contains(table, "FWM ") != marked || strings.Contains(table, routedVIP+":80") == marked {
				return node + " has\n" + table
			}
			return ""
		})
	}
}

// wantRoutedAnswers runs an event and fails the test if a new connection to routed pods fails.
func (s *suite) wantRoutedAnswers(t *testing.T, event func()) {
	t.Helper()
	if sum := s.underLoadAt(t, routedVIP, 10, event); sum.Failed > 0 {
		t.Errorf("%d of %d requests failed, want none: %v", sum.Failed, sum.Requests, sum.Errors)
	}
}

// wantRoutedNoLoss is wantRoutedAnswers, and also expects open connections to survive.
func (s *suite) wantRoutedNoLoss(t *testing.T, event func()) {
	t.Helper()
	open := s.holdRouted(t, sourcePorts())
	s.wantRoutedAnswers(t, event)
	if lost := open.Probe(slowResponse); len(lost) > 0 {
		t.Errorf("%d of %d open connections were lost: %v", len(lost), openConnections, lost[0])
	}
}
