//go:build e2e

package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// besideEachProxy has kube-proxy start again and clean up while clients connect to routed pods. It
// does so on the active director's node, which has pods too.
func besideEachProxy(t *testing.T, s *suite) {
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
			s.wantRoutedUnharmed(t, func() { cleanUp(t); restart(t, mode) })
			s.asksFromNodes(t, "in mode "+mode)
		})
	}
	t.Run(cluster.ProxyIPVS, func(t *testing.T) {
		s.wantRoutedUnharmed(t, func() { cleanUp(t) }) // of the mode before
		restart(t, cluster.ProxyIPVS)
		s.awaitMarks(t, true)
		s.wantRoutedUnharmed(t, func() { restart(t, cluster.ProxyIPVS) })
		s.asksFromNodes(t, "in mode ipvs")
		// This mode has the kernel end the connections of all services that are deleted.
		open := s.holdRouted(t, nextPort())
		s.wantRoutedAnswers(t, func() { cleanUp(t) })
		t.Logf("%d of %d open connections are lost", len(open.Ask(10*time.Second)), held)
	})
	restart(t, cluster.ProxyIPTables)
	s.awaitMarks(t, false)
}

// awaitMarks waits until both directors know the service of routed pods by a mark alone, or by its address alone.
func (s *suite) awaitMarks(t *testing.T, marked bool) {
	t.Helper()
	for _, node := range []string{lone, spare} {
		await(t, 3*time.Minute, func() string {
			table := s.run(t, node, "ipvsadm", "-Ln")
			if strings.Contains(table, "FWM ") != marked || strings.Contains(table, routedVIP+":80") == marked {
				return node + " has\n" + table
			}
			return ""
		})
	}
}

// wantRoutedAnswers wants that no new connection to routed pods fails while something happens.
func (s *suite) wantRoutedAnswers(t *testing.T, happens func()) {
	t.Helper()
	if sum := s.loadAt(t, routedVIP, 10, happens); sum.Failed > 0 {
		t.Errorf("%d of %d requests failed, want none: %v", sum.Failed, sum.Requests, sum.Errors)
	}
}

// wantRoutedUnharmed wants that open connections live too.
func (s *suite) wantRoutedUnharmed(t *testing.T, happens func()) {
	t.Helper()
	open := s.holdRouted(t, nextPort())
	s.wantRoutedAnswers(t, happens)
	if lost := open.Ask(podPatience); len(lost) > 0 {
		t.Errorf("%d of %d open connections are lost: %v", len(lost), held, lost[0])
	}
}
