//go:build rig

package native

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func separate(t *testing.T, hosts ...string) (heal func()) {
	t.Helper()
	rejoin, err := network.SeparateLAN(t.Context(), hosts...)
	rigtest.Must(t, err)
	return func() { rigtest.Must(t, rejoin()) }
}

func (s *segment) lease(t *testing.T) coordinationv1.LeaseSpec {
	t.Helper()
	var lease coordinationv1.Lease
	rigtest.Must(t, s.rig.API.Get(t.Context(), client.ObjectKey{Namespace: rigtest.LeaseKey(0).Namespace, Name: s.name + "-0"}, &lease))
	return lease.Spec
}

// TestDirectorCutOffWithAWorker keeps the VIPs on the router's side, although the other side has a reference host too.
func TestDirectorCutOffWithAWorker(t *testing.T) {
	s := newSegments(t, layout{worker: true})[0]
	worker := network.Director(nodesPerSegment).Name
	holder, standby := s.active, s.standbys()[0]

	t.Log("the standby is cut off")
	before := s.lease(t)
	heal := separate(t, standby.Name, worker)
	time.Sleep(8 * time.Second)
	if after := s.lease(t); !after.AcquireTime.Equal(before.AcquireTime) {
		t.Fatalf("the Lease has moved from %s to %s", holder, *after.HolderIdentity)
	}
	s.observe(t)
	heal()
	s.settle(t)

	t.Log("the holder is cut off while the standby restarts, so the standby has never heard it")
	standby.Director.Kill(t)
	heal = separate(t, holder.Name, worker)
	standby.Director.Start(t)
	rigtest.Eventually(t, 30*time.Second, func() error {
		if s.observe(t); s.active != standby || *s.lease(t).HolderIdentity != standby.Name {
			return fmt.Errorf("%s has not taken over from %s", standby, holder)
		}
		return nil
	})

	t.Log("the worker learns of the takeover when the partition ends")
	time.Sleep(11 * time.Second)
	capture := newCapture(t, worker, syscall.ETH_P_ARP)
	heal()
	rigtest.Eventually(t, 6*time.Second, func() error {
		if !slices.ContainsFunc(capture.announcements(t), func(a announcement) bool { return a.mac == standby.MAC }) {
			return fmt.Errorf("%s has not announced again", standby)
		}
		return nil
	})
}
