package advertise

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// journal is a Director that records its calls, and those of each linkJournal.
type journal struct {
	programmedVIPs
	calls []string
}

func (j *journal) StatusChanged(key netstate.Key) {
	if key.Addr.IsValid() {
		j.calls = append(j.calls, "status of "+key.Addr.String())
	} else {
		j.calls = append(j.calls, "status")
	}
}

// linkJournal is the Advertiser of one interface.
type linkJournal struct {
	journal *journal
	name    string
}

func (l linkJournal) record(verb string, vips []netip.Addr) {
	l.journal.calls = append(l.journal.calls, fmt.Sprint(l.name, " ", verb, " ", slices.SortedFunc(slices.Values(vips), netip.Addr.Compare)))
}

func (linkJournal) Run(ctx context.Context) error  { <-ctx.Done(); return nil }
func (l linkJournal) Advertise(vips ...netip.Addr) { l.record("advertises", vips) }
func (l linkJournal) Hold(vips ...netip.Addr)      { l.record("holds", vips) }
func (l linkJournal) Drop(vips ...netip.Addr)      { l.record("drops", vips) }
func (l linkJournal) Update(*state.View)           { l.record("updates", nil) }

func TestEachVIPIsAdvertisedOnItsOwnInterface(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lan, dmz, dmz2 = "192.0.2.1", "10.0.0.1", "10.0.0.2"
		j := &journal{programmedVIPs: programmedVIPs{}}
		table := NewTable(1, j)
		second := netstate.Networks{{Link: "eth1", Address: netip.MustParsePrefix("10.0.0.9/24")}}
		oneLink, twoLinks := &netstate.Placement{Primary: "eth0"}, &netstate.Placement{Primary: "eth0", Connected: second, Secondary: second}
		table.Place(twoLinks)
		program := func(vip string, programmed bool) func() {
			return func() {
				key := netstate.Key{Addr: netip.MustParseAddr(vip)}
				j.programmedVIPs[key] = programmed
				table.Sync(key)
			}
		}
		start := func(link string) func() {
			return func() { go func() { _ = table.On(link).Run(t.Context(), linkJournal{j, link}) }() }
		}
		lead := func(leader bool) func() { return func() { table.SetLeader(0, leader) } }
		place := func(p *netstate.Placement) func() { return func() { table.Place(p) } }
		for _, step := range []struct {
			name string
			do   func()
			want []string
			// probed is the VIP that the election probes for afterward, if the step decides it.
			probed string
		}{
			{name: "a takeover before any link is ready", do: lead(true)},
			{name: "a VIP before any link is ready", do: program(dmz, true), probed: dmz},
			{name: "a link without VIPs starts", do: start("eth0")},
			{name: "the VIP's link starts", do: start("eth1"), want: []string{"eth1 advertises [10.0.0.1]", "status", "status of 10.0.0.1"}},
			{name: "a new VIP", do: program(lan, true), want: []string{"eth0 advertises [192.0.2.1]", "status", "status of 192.0.2.1"}, probed: lan},
			{name: "the same VIP again", do: program(lan, true)},
			{name: "the same role again", do: lead(true)},
			{name: "a new view", do: func() { table.Update(nil) }, want: []string{"eth0 updates []", "eth1 updates []"}},
			{name: "a handover", do: lead(false), want: []string{"eth0 holds [192.0.2.1]", "eth1 holds [10.0.0.1]"}},
			{name: "a new VIP on a standby", do: program(dmz2, true), want: []string{"eth1 holds [10.0.0.2]"}},
			{name: "a takeover", do: lead(true), want: []string{"eth0 advertises [192.0.2.1]", "eth1 advertises [10.0.0.1 10.0.0.2]", "status"}},
			{name: "the second network is lost", do: place(oneLink), want: []string{"eth0 advertises [10.0.0.1 10.0.0.2]", "eth1 drops [10.0.0.1 10.0.0.2]"}},
			{name: "a removal", do: program(dmz2, false), want: []string{"eth0 drops [10.0.0.2]"}, probed: lan},
			{name: "the removal of the probed VIP", do: program(lan, false), want: []string{"eth0 drops [192.0.2.1]"}, probed: dmz},
			{name: "the same removal again", do: program(lan, false)},
			{name: "the second network returns", do: place(twoLinks), want: []string{"eth0 drops [10.0.0.1]", "eth1 advertises [10.0.0.1]"}, probed: dmz},
		} {
			j.calls = nil
			step.do()
			synctest.Wait()
			if diff := cmp.Diff(step.want, j.calls); diff != "" {
				t.Errorf("%s (-want +got):\n%s", step.name, diff)
			}
			if got := table.Representative(0); step.probed != "" && got.String() != step.probed {
				t.Errorf("%s: the election probes for %s, want %s", step.name, got, step.probed)
			}
		}
		if vip := table.On("eth0").Representative(0); vip.IsValid() {
			t.Errorf("eth0 is still probed for %s, which has moved to eth1", vip)
		}
		if table.Advertises(netip.MustParseAddr(lan)) {
			t.Error("a removed VIP is advertised")
		}
	})
}
