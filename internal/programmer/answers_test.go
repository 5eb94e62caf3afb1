package programmer

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestAnswersMergeByGroup(t *testing.T) {
	var vips []netstate.Key // One of each group.
	for last := byte(200); len(vips) < 3; last++ {
		if vip := netip.AddrFrom4([4]byte{192, 168, 11, last}); election.GroupOf(vip, 3) == len(vips) {
			vips = append(vips, netstate.Key{Addr: vip})
		}
	}
	have := netstate.New()
	for _, vip := range vips {
		have.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: vip.Addr}] = netstate.Address{}
		have.Addresses[netstate.AddressKey{Link: "eth9", Addr: vip.Addr}] = netstate.Address{}
	}
	for name, tc := range map[string]struct {
		before, update KernelAnswers
		// want is the interface, other than dummy-lvs, that each VIP is on.
		want []string
	}{
		"nothing is decided":           {KernelAnswers{}, KernelAnswers{Groups: 3}, []string{"eth9", "eth9", "eth9"}},
		"one group on":                 {KernelAnswers{}, KernelAnswers{Groups: 3, Decided: 0b010, On: 0b010, Link: "eth0"}, []string{"eth9", "eth0", "eth9"}},
		"one group off":                {KernelAnswers{}, KernelAnswers{Groups: 3, Decided: 0b010}, []string{"eth9", "", "eth9"}},
		"a second group on":            {KernelAnswers{Groups: 3, Decided: 0b001, On: 0b001, Link: "eth0"}, KernelAnswers{Groups: 3, Decided: 0b010, On: 0b010, Link: "eth0"}, []string{"eth0", "eth0", "eth9"}},
		"one of three off":             {KernelAnswers{Groups: 3, Decided: 0b111, On: 0b111, Link: "eth0"}, KernelAnswers{Groups: 3, Decided: 0b010}, []string{"eth0", "", "eth0"}},
		"all off":                      {KernelAnswers{Groups: 3, Decided: 0b111, On: 0b111, Link: "eth0"}, KernelAnswers{Groups: 3, Decided: 0b111}, []string{"", "", ""}},
		"the number of groups changes": {KernelAnswers{Groups: 2, Decided: 0b11, On: 0b11, Link: "eth0"}, KernelAnswers{Groups: 3, Decided: 0b001}, []string{"", "eth9", "eth9"}},
		"the interface changes":        {KernelAnswers{Groups: 3, Decided: 0b001, On: 0b001, Link: "eth0"}, KernelAnswers{Groups: 3, Decided: 0b001, On: 0b001, Link: "eth1"}, []string{"eth1", "eth9", "eth9"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := make([]string, len(vips))
			for address := range tc.update.merge(tc.before).addTo(withoutAnswers(have), have).Addresses {
				if number := election.GroupOf(address.Addr, 3); address.Link != netstate.DummyLink {
					got[number] += address.Link
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("links (-want +got):\n%s", diff)
			}
		})
	}
}

// Every standby sets such a value after it starts.
func TestAnswersThatChangeNothingCauseNoReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.programMany(2 * auditSample)
		if !b.Busy() {
			t.Error("Busy = false with many queued VIPs")
		}
		b.run(t)
		synctest.Wait()
		_, before := b.reads(0)
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: GroupSet(0).With(0)})
		synctest.Wait()
		if read, _ := b.reads(before); read > 0 || b.Busy() {
			t.Errorf("%d VIPs were read, and the worker is busy: %t", read, b.Busy())
		}
	})
}
