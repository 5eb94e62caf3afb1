package repair

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// recorder is a director, its node and its routes.
type recorder struct {
	left  bool
	calls []string
}

func (r *recorder) record(call string) error {
	r.calls = append(r.calls, call)
	return nil
}

func (r *recorder) AnsweredARP() bool                                  { return false }
func (r *recorder) RepairNeighbors()                                   { _ = r.record("neighbors") }
func (r *recorder) InPool() bool                                       { return !r.left }
func (r *recorder) RepairSync() bool                                   { return false }
func (r *recorder) Needs(drift.Change) bool                            { return true }
func (r *recorder) RepairServices()                                    { _ = r.record("services") }
func (r *recorder) RepairNode()                                        { _ = r.record("node") }
func (r *recorder) RepairAllVIPs()                                     { _ = r.record("all VIPs") }
func (r *recorder) RepairVIP(vip netip.Addr)                           { _ = r.record(vip.String()) }
func (r *recorder) Repair(context.Context) error                       { return r.record("routes") }
func (r *recorder) RepairGuardAndDevice(context.Context) error         { return r.record("guard") }
func (r *recorder) SilenceOtherLinks(context.Context) error            { return r.record("links") }
func (r *recorder) RepairSettings(context.Context, func(string)) error { return r.record("settings") }

func TestNotificationsRepairOnlyWhatChanged(t *testing.T) {
	flush := drift.Change{Kind: drift.Table, Name: guard.TableName, Removed: true}
	for name, tc := range map[string]struct {
		change drift.Change
		left   bool
		want   []string
	}{
		"flushed guard": {change: flush, want: []string{"event", "all VIPs", "guard", "all VIPs", "node"}},
		"own cleanup":   {change: flush, left: true},
		"another table": {change: drift.Change{Kind: drift.Table, Name: "filter", Removed: true}},
		"sysctl":        {change: drift.Change{Kind: drift.Setting}, want: []string{"settings"}},
		"new adapter":   {change: drift.Change{Kind: drift.Link, Name: "eth1", Uplink: true}, want: []string{"links"}},
		"new address":   {change: drift.Change{Kind: drift.Network}, want: []string{"links"}},
		"new pod":       {change: drift.Change{Kind: drift.Link, Name: "veth1"}},
	} {
		node := &recorder{left: tc.left}
		r := Repairer{Director: node, Delivery: node, Node: node, Report: func(string) { _ = node.record("event") }}
		if err := r.handle(t.Context(), []drift.Change{tc.change}); err != nil || !slices.Equal(node.calls, tc.want) {
			t.Errorf("%s: calls = %q, %v, want %q", name, node.calls, err, tc.want)
		}
	}
}
