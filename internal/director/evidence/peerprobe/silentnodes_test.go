package peerprobe

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// ejector is a running Prober to which all hosts have answered.
type ejector struct {
	*fixture
	t      *testing.T
	urgent wakeup.Gate
	// ejected is guarded by networkMu.
	ejected []string
}

func runEjector(t *testing.T, name string, test func(*ejector)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			e := &ejector{fixture: newFixture(), t: t}
			e.setAnswers(answers{gateway: {otherMAC}, addrOf2: {macOf2}, addrOf3: {macOf3}})
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer cancel()
			running.Go(func() { e.Run(ctx, e) })
			running.Go(func() {
				e.cfg.Silent.Run(ctx, &e.urgent, func(nodes map[string]ejection.Node) {
					e.networkMu.Lock()
					defer e.networkMu.Unlock()
					e.ejected = slices.Sorted(maps.Keys(nodes))
				})
			})
			statetest.Advance(time.Second / 2)
			test(e)
		})
	})
}

func (e *ejector) wantAfter(delay time.Duration, want ...string) {
	e.t.Helper()
	statetest.Advance(delay)
	e.networkMu.Lock()
	defer e.networkMu.Unlock()
	if diff := cmp.Diff(want, e.ejected); diff != "" {
		e.t.Errorf("ejected nodes (-want +got):\n%s", diff)
	}
}

func TestProbesOfTheElectionEject(t *testing.T) {
	for name, tc := range map[string]struct {
		answers answers
		want    []string
	}{
		"a dead node":           {answers{gateway: {otherMAC}}, []string{"lb-2"}},
		"a dead process":        {answers{gateway: {otherMAC}, addrOf2: {macOf2}}, nil},
		"this node is isolated": {nil, nil},
	} {
		runEjector(t, name, func(e *ejector) {
			e.setAnswers(tc.answers)
			e.Request()
			e.wantAfter(wakeup.Debounce, tc.want...)
			e.wantAfter(silenceTTL)
		})
	}
	runEjector(t, "a firewall blocks all but ARP", func(e *ejector) {
		e.recordSilence(election.NetworkProbe{Node: "lb-2", Start: e.env.Clock.Now(), HostsReplied: 1, Proxied: true})
		e.wantAfter(wakeup.Debounce)
	})
	runEjector(t, "the node is behind a router", func(e *ejector) {
		e.recordSilence(election.NetworkProbe{Node: "lb-9", Start: e.env.Clock.Now(), HostsReplied: 1})
		e.wantAfter(wakeup.Debounce)
	})
	runEjector(t, "the node answers again", func(e *ejector) {
		e.cfg.Silent.Add("lb-2", e.env.Clock.Now())
		e.wantAfter(wakeup.Debounce, "lb-2")
		e.Request()
		e.wantAfter(returnInterval)
	})
	runEjector(t, "announcements go first", func(e *ejector) {
		e.cfg.Silent.Add("lb-2", e.env.Clock.Now())
		statetest.Advance(time.Millisecond)
		release := e.urgent.Hold()
		e.wantAfter(time.Second / 5)
		release()
		e.wantAfter(0, "lb-2")
	})
}

func TestHeartbeatEndsSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		f.cfg.Silent.Add("lb-3", f.env.Clock.Now())
		nodes := f.cfg.Silent.next(nil)
		if len(nodes) != 1 {
			t.Fatalf("silent nodes are %v, want lb-3", nodes)
		}
		f.env.Peers().Gossip.Members[1].LastSeen = f.env.Clock.Now().Add(time.Millisecond)
		if nodes = f.cfg.Silent.next(nodes); len(nodes) > 0 {
			t.Errorf("after a heartbeat, silent nodes are %v", nodes)
		}
	})
}
