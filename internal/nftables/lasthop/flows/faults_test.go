package flows

import (
	"errors"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

// failingTable fails one call, numbered from 1. faults.Sweep cannot reach the Reconciler's goroutine.
type failingTable struct {
	fakeTable
	failAt int
}

func (t *failingTable) Delete(filter conntrack.Filter, match func(conntrack.Flow) bool) error {
	t.err = nil
	if t.walks+1 == t.failAt {
		t.err = io.EOF
	}
	return t.fakeTable.Delete(filter, match)
}

// sweep fails each call of an operation that must delete all flows.
func sweep(t *testing.T, scenario func(*failingTable) (operation func() error)) {
	t.Helper()
	undisturbed := &failingTable{}
	if err := scenario(undisturbed)(); err != nil || undisturbed.walks == 0 {
		t.Fatalf("an undisturbed run made %d calls, and returned %v", undisturbed.walks, err)
	}
	for number := 1; number <= undisturbed.walks; number++ {
		table := &failingTable{}
		operation := scenario(table)
		table.failAt = number
		if err := operation(); !errors.Is(err, io.EOF) {
			t.Errorf("call %d failed, but the operation returned %v", number, err)
		}
		if err := operation(); err != nil || len(table.flows) > 0 {
			t.Errorf("call %d failed, and the retry returned %v and left %+v", number, err, table.flows)
		}
	}
}

// No later audit would find these flows, because only the earlier process knew their VIP.
func TestFailedDeletionsOfInheritedFlows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sweep(t, func(table *failingTable) func() error {
			table.flows = []conntrack.Flow{
				flowTo(syslog, pod),
				{Protocol: netstate.UDP, Source: netip.AddrPortFrom(formerPod, 1), Client: netip.AddrPortFrom(vip, 5000), Destination: client, Server: client},
			}
			vips := map[netip.Addr]bool{vip: true}
			r := NewReconciler(table, Inherited{VIPs: vips, Sources: vips}, func() {})
			return func() (err error) {
				for range 2 { // The second call reports the failure of the first.
					r.Expect(netstate.LastHop{}, false)
					err = errors.Join(err, r.Reconcile())
					synctest.Wait()
				}
				return err
			}
		})
	})
}

func TestFailedDeletionsOfReturnedFlows(t *testing.T) {
	sweep(t, func(table *failingTable) func() error {
		returned := flowTo(syslog, vip)
		table.flows = []conntrack.Flow{returned}
		r := NewReconciler(table, Inherited{}, func() {})
		r.Expect(hopWith(netstate.Backends{Pods: backends(pod)}), false)
		return func() error {
			return r.DeleteReturned(map[Packet]bool{{returned.Protocol, returned.Client, returned.Destination}: true})
		}
	})
}
