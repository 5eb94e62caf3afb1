package flows

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

// stallingTable stalls during its next dump.
type stallingTable struct {
	stall time.Duration
	dumps int
}

func (t *stallingTable) Delete(conntrack.Filter, func(conntrack.Flow) bool) error {
	time.Sleep(t.stall)
	t.stall = 0
	t.dumps++
	return nil
}

func TestOneStallDoesNotPostponeTheAudit(t *testing.T) {
	for _, stalled := range []int{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			table := &stallingTable{}
			r := NewReconciler(table, Inherited{}, func() {})
			r.Expect(hopWith(netstate.Backends{Pods: backends(pod)}), false)
			for minute := range 5 {
				table.dumps = 0
				if minute == stalled {
					table.stall = 5 * time.Second
				}
				if err := r.Reconcile(); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if table.dumps == 0 {
					t.Fatalf("no audit in minute %d, after a stall in minute %d", minute, stalled)
				}
			}
		})
	}
}
