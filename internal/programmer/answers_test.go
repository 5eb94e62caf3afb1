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

func TestAnswersThatAreDecidedGroupByGroup(t *testing.T) {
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
		before, said Answers
		// want are the links besides dummy-lvs that each VIP is on.
		want []string
	}{
		"nothing is decided":             {Answers{}, Answers{Groups: 3}, []string{"eth9", "eth9", "eth9"}},
		"one is to answer":               {Answers{}, Answers{Groups: 3, Decided: 0b010, On: 0b010, Link: "eth0"}, []string{"eth9", "eth0", "eth9"}},
		"one is not to answer":           {Answers{}, Answers{Groups: 3, Decided: 0b010}, []string{"eth9", "", "eth9"}},
		"one more is to answer":          {Answers{Groups: 3, Decided: 0b001, On: 0b001, Link: "eth0"}, Answers{Groups: 3, Decided: 0b010, On: 0b010, Link: "eth0"}, []string{"eth0", "eth0", "eth9"}},
		"one less is to answer":          {Answers{Groups: 3, Decided: 0b111, On: 0b111, Link: "eth0"}, Answers{Groups: 3, Decided: 0b010}, []string{"eth0", "", "eth0"}},
		"none is any more":               {Answers{Groups: 3, Decided: 0b111, On: 0b111, Link: "eth0"}, Answers{Groups: 3, Decided: 0b111}, []string{"", "", ""}},
		"what was said of other groups":  {Answers{Groups: 2, Decided: 0b11, On: 0b11, Link: "eth0"}, Answers{Groups: 3, Decided: 0b001}, []string{"", "eth9", "eth9"}},
		"on another interface from then": {Answers{Groups: 3, Decided: 0b001, On: 0b001, Link: "eth0"}, Answers{Groups: 3, Decided: 0b001, On: 0b001, Link: "eth1"}, []string{"eth1", "eth9", "eth9"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := make([]string, len(vips))
			for address := range tc.said.after(tc.before).in(withoutAnswers(have), have).Addresses {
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

// TestADecisionThatChangesNoVIPReadsNone: every standby makes one after its start.
func TestADecisionThatChangesNoVIPReadsNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		if b.programMany(2 * readWhole); !b.Busy() {
			t.Error("the worker is not busy with many VIPs that wait")
		}
		b.run(t)
		synctest.Wait()
		_, before := b.observed(0)
		b.Answer(Answers{Groups: 1, Decided: GroupSet(0).With(0)})
		synctest.Wait()
		if read, _ := b.observed(before); read > 0 || b.Busy() {
			t.Errorf("%d VIPs were read, and the worker is busy: %t", read, b.Busy())
		}
	})
}
