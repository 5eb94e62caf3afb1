package advertise

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// callLog is an Advertiser that records its calls.
type callLog struct{ calls []string }

func (l *callLog) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (l *callLog) Advertise(vips ...netip.Addr) {
	l.calls = append(l.calls, fmt.Sprint("advertise ", vips))
}
func (l *callLog) Hold(vips ...netip.Addr) { l.calls = append(l.calls, fmt.Sprint("hold ", vips)) }
func (l *callLog) Drop(vips ...netip.Addr) { l.calls = append(l.calls, fmt.Sprint("drop ", vips)) }
func (l *callLog) Update(*state.View)      {}

func TestTableDrivesEachAdvertiserWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := netstate.Key{Addr: statetest.VIP(0, 2)}, netstate.Key{Addr: statetest.VIP(1, 2)}
		programmed := programmedVIPs{a: true}
		table := NewTable(2, programmed)
		table.Sync(a, b)
		table.SetLeader(0, true)
		if table.Advertises(a.Addr) {
			t.Error("advertised without an Advertiser")
		}
		var early, late callLog
		ctx, stopEarly := context.WithCancel(t.Context())
		go func() { _ = table.On("").Run(ctx, &early) }()
		go func() { _ = table.On("").Run(t.Context(), &late) }()
		synctest.Wait()
		programmed[b] = true
		table.Sync(a, b)
		if !table.Advertises(a.Addr) || table.Advertises(b.Addr) || table.Representative(1) != b.Addr {
			t.Error("want both VIPs programmed, and only that of group 0 advertised")
		}
		stopEarly()
		synctest.Wait()
		table.SetLeader(0, false)
		programmed[b] = false
		table.Sync(b)

		call := func(verb string, key netstate.Key) string { return fmt.Sprintf("%s [%s]", verb, key.Addr) }
		want := []string{call("advertise", a), call("hold", b), call("hold", a), call("drop", b)}
		if !slices.Equal(early.calls, want[:2]) || !slices.Equal(late.calls, want) {
			t.Errorf("calls = %q and %q, want %q and its first half", late.calls, early.calls, want)
		}
		if table.Len() != 1 || table.Representative(1).IsValid() {
			t.Errorf("the dropped VIP remains: %v", table.Sample(2))
		}
	})
}

// programmedVIPs is a Director.
type programmedVIPs map[netstate.Key]bool

func (p programmedVIPs) MayAnnounce(key netstate.Key) bool { return p[key] }
func (programmedVIPs) StatusChanged(netstate.Key)          {}
