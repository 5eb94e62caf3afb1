package director

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestLeaderHandsOverWhenInterfaceIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		first, second := pair(t, l)
		first.node.linkUpdates <- netdev.Link{}
		advance(2 * time.Second)
		if first.leads(0) || !second.leads(0) || l.holder() != "lb-2" {
			t.Errorf("holder %q; lb-1 active: %t, lb-2: %t", l.holder(), first.leads(0), second.leads(0))
		}
		if got, want := first.waiting(), (Waiting{WaitingForLink, "interface eth0 is down"}); got != want {
			t.Errorf("waiting = %+v, want %+v", got, want)
		}
	})
}

func TestRecreatedInterfaceIsPreparedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		prepared := p.node.countPrepares()
		link := p.node.link
		publish := func(change func(*netdev.Link)) {
			change(&link)
			p.node.linkUpdates <- link
			advance(100 * time.Millisecond)
		}
		publish(func(l *netdev.Link) { l.Running = false })
		publish(func(l *netdev.Link) { l.Running = true })
		if prepared() != 0 {
			t.Errorf("prepared %d times after a carrier change", prepared())
		}

		p.node.linkUpdates <- netdev.Link{}
		p.node.fake.Mutate(func(s netstate.State) { delete(s.Addresses, netstate.AddressKey{Link: "eth0", Addr: vip1.Addr}) })
		publish(func(l *netdev.Link) { l.Index++ })
		if prepared() != 1 {
			t.Errorf("prepared %d times for another interface, want once", prepared())
		}
		// The VIP is back on the new interface.
		expect(t, p.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))
	})
}

// Only a second consecutive failure makes the node unfit.
func TestSinglePrepareFailureMovesNothing(t *testing.T) {
	for _, method := range []string{"Keys", "Prepare"} {
		for failures, holder := range map[int]string{1: "lb-1", 2: "lb-2"} {
			t.Run(fmt.Sprintf("%s fails %d times", method, failures), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := &fakeLeases{}
					first, _ := pair(t, l)
					left, failed := failures, time.Time{}
					first.node.Script(func(c kernelCall) kernelFault {
						if c.Method != method || left == 0 {
							return kernelWorks
						}
						left, failed = left-1, time.Now()
						return kernelFails
					})
					for range 2 * int((programmer.AuditInterval+uplink.QuickRetryInterval)/time.Second) {
						advance(500 * time.Millisecond)
						if err := first.view().Host.Err; err != nil && (left > 0 || failures == 1) {
							t.Fatalf("after one failure: %v", err)
						}
					}
					advance(2 * time.Second)
					if left > 0 || l.holder() != holder {
						t.Errorf("holder %q, want %q; %d failures did not happen", l.holder(), holder, left)
					}
					advance(uplink.RetryInterval)
					if first.view().Host.Err != nil || time.Since(failed) > programmer.AuditInterval {
						t.Errorf("%s after the last failure: %v", time.Since(failed), first.view().Host.Err)
					}
				})
			})
		}
	}
}

// Sockets and /proc/sys accept only an interface's primary name.
func TestAlternativeInterfaceNameIsResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir())
		named := pool()
		named.Interface = "enp1s0"
		p.Join(named)
		advance(time.Second)
		if node, prepared := p.node.fake.Node(); !prepared || node.Interface != "eth0" {
			t.Errorf("prepared %t, with the interface %q", prepared, node.Interface)
		}
	})
}
