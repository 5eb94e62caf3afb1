package director

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// watchRole samples the status every millisecond, and returns how long it showed a pending role and
// how long a standby.
func watchRole(p *process, over time.Duration) (pending, standby time.Duration) {
	for began := time.Now(); time.Since(began) < over; {
		advance(time.Millisecond)
		switch status := p.Status(); {
		case status.RolePending:
			pending += time.Millisecond
		case len(status.Groups) == 0:
			standby += time.Millisecond
		}
	}
	return pending, standby
}

func TestStalledLeaderDoesNotReportStandby(t *testing.T) {
	for name, slow := range map[string]time.Duration{"API server responds": 300 * time.Millisecond, "API server hangs": time.Minute} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &fakeLeases{}
				p := active(t, l, t.TempDir())
				l.setSlow(slow)
				p.suspend(5 * time.Second)
				advance(100 * time.Millisecond)
				if p.leads(0) {
					t.Fatal("active before the Lease has been read")
				}
				changes := p.changes()
				pending, standby := watchRole(p, 5*time.Second)
				if !p.leads(0) || standby > 0 || pending == 0 || pending > 2500*time.Millisecond {
					t.Errorf("active: %t, pending for %s, standby for %s", p.leads(0), pending, standby)
				}
				if p.changes() == changes {
					t.Error("no status change after the role was confirmed")
				}
			})
		})
	}
}

func TestStalledLeaderReportsLostLeaseImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		p := active(t, l, t.TempDir())
		p.suspend(5 * time.Second)
		l.mu.Lock()
		taken := l.lease.DeepCopy()
		taken.Spec.HolderIdentity = new("lb-2")
		l.put(taken, watch.Modified)
		l.mu.Unlock()
		const window = time.Second
		if pending, standby := watchRole(p, window); pending > 100*time.Millisecond || pending+standby != window {
			t.Errorf("pending for %s, standby for %s", pending, standby)
		}
	})
}

func TestPendingRoleTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		l.setUnavailable(true)
		p := start(t, "lb-1", newNode(11), l, t.TempDir())
		p.Join(pool())
		if pending, standby := watchRole(p, 2*pendingTimeout); pending > pendingTimeout || standby < pendingTimeout {
			t.Errorf("pending for %s, standby for %s", pending, standby)
		}
	})
}

func TestRestartedLeaderNeverReportsStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dir := &fakeLeases{}, t.TempDir()
		first := active(t, l, dir)
		// A killed process releases nothing.
		l.setUnavailable(true)
		first.stop()
		l.setUnavailable(false)
		l.setSlow(500 * time.Millisecond)
		second := start(t, "lb-1", first.node, l, dir)
		second.Join(pool())
		pending, standby := watchRole(second, 5*time.Second)
		if !second.leads(0) || standby > 0 || pending == 0 {
			t.Errorf("active: %t, pending for %s, standby for %s", second.leads(0), pending, standby)
		}
	})
}

func TestProgrammedVIPIsReportedAsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.plan(vip1, vip2)
		for range 1000 {
			advance(time.Millisecond)
			if outcome, _ := p.Plans.Outcome(vip2); outcome.Programmed && !p.Announces(vip2.Addr) {
				t.Fatal("the VIP is programmed but not reported as announced")
			}
		}
		if !p.Announces(vip2.Addr) {
			t.Error("not announced")
		}
	})
}

func TestRoleIsPendingBeforeFirstDecision(t *testing.T) {
	d := newUnobserved(Config{Kernel: newNode(11), Node: "lb-1"})
	if d.Status().RolePending {
		t.Error("the role is pending without a pool")
	}
	d.Join(pool())
	if !d.Status().RolePending {
		t.Error("the role is not pending before there is a session")
	}
	d.nextSession()
	if !d.Status().RolePending {
		t.Error("the role is not pending before the first decision")
	}
}

func TestResumedDirectorReportsNoRoleBeforeDeciding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		// No elector has run since the suspend.
		p.suspend(state.DefaultLeaseDuration)
		if epoch := p.Role(0).Term; epoch != 0 || p.leads(0) || !p.Status().RolePending {
			t.Errorf("in term %d, active: %t, and pending: %t", epoch, p.leads(0), p.Status().RolePending)
		}
		advance(time.Second)
		if epoch := p.Role(0).Term; epoch == 0 || !p.leads(0) || p.Status().RolePending {
			t.Errorf("a second later in term %d, active: %t, and pending: %t", epoch, p.leads(0), p.Status().RolePending)
		}
	})
}
