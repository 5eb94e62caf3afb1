package reconciler

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/program"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestFailedRequests(t *testing.T) {
	service := flowcache.Service{VIP: netip.MustParseAddr("192.0.2.100"), Ports: netstate.PortRange{Protocol: netstate.TCP, First: 80, Last: 80}}
	faults.SweepAndUndo(t, func(n *faults.Node) (attach, uninstall func() error) {
		n.AddLink("eth0", "192.0.2.11/24")
		r := New(Config{Enabled: true, StateDir: n.T.TempDir(), MaxFlows: flowcache.MinFlows, Changed: func() {}, Log: slog.New(slog.DiscardHandler)})
		// The library's many requests to load the programs would multiply the number of runs.
		var err error
		r.cache, err = program.Load(r.cfg.MaxFlows)
		n.Must(err)
		n.T.Cleanup(func() {
			if r.cache != nil {
				r.cache.Close()
			}
		})
		n.BestEffort = []string{"hits.Write"} // See TestRecordIsSavedOnceTheDiskHasRoom.
		n.Observe = func() any {
			// The next process needs the saved devices to remove their qdiscs.
			saved := counters{file: r.counters.file}
			n.Must(saved.restore())
			return []any{r.Status(), saved.report.Devices}
		}
		reconcile := func(desired flowcache.Desired) func() error {
			return func() error {
				status, err := r.reconcile(t.Context(), desired)
				r.publish(status, err)
				return err
			}
		}
		return reconcile(flowcache.Desired{Services: map[flowcache.Service]bool{service: true}}), reconcile(flowcache.Desired{Uninstalled: true})
	})
}
