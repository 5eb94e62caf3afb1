//go:build rig

package robustness

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

var managerHost = robustness.Workers[0]

// restartManager does the kubelet's part for a manager that has lost its Lease. No other exit is expected.
func (s *site) restartManager(t *testing.T) {
	s.nodes[managerHost].Manager.RestartIfLogged(t, "leader election lost")
}

func (s *site) awaitManager(t *testing.T) {
	rigtest.Eventually(t, 3*time.Minute, func() error {
		s.restartManager(t)
		return s.nodes[managerHost].Manager.Ready(t.Context())
	})
}

// superviseManager restarts the manager while no event acts on it.
func (s *site) superviseManager(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		for sleep(ctx, time.Second) {
			if s.managerMu.TryLock() {
				s.restartManager(t)
				s.managerMu.Unlock()
			}
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}
