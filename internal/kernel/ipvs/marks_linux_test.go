package ipvs

import (
	"net/netip"
	"testing"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

func markedPort(port uint16) netstate.ServiceKey {
	return netstate.ServiceKey{
		Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: port, Marked: true,
	}
}

// With this many services some hashes collide.
func TestMarksAreUnique(t *testing.T) {
	var m Marks
	seen := map[uint32]netstate.ServiceKey{}
	moved := 0
	for port := range uint16(20000) {
		k := markedPort(port + 1)
		mark := m.get(k)
		if other, again := seen[mark]; again || !isOurs(mark) {
			t.Fatalf("%s has mark %#x, as %s has", k, mark, other)
		}
		seen[mark] = k
		if mark != firstMark(k) {
			moved++
		}
	}
	if moved == 0 {
		t.Error("no hashes collide: the test is ineffective")
	}
	for mark, k := range seen {
		if got := m.get(k); got != mark {
			t.Fatalf("%s has mark %#x, and then %#x", k, mark, got)
		}
		if got, owned := m.MarkedService(mark); !owned || got != k {
			t.Fatalf("mark %#x belongs to %s, want %s", mark, got, k)
		}
	}
}

// This service hashes to guard.HiddenMark.
func TestNoServiceHasTheMarkOfHiddenPackets(t *testing.T) {
	k := netstate.ServiceKey{
		Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.33")}, Protocol: netstate.TCP, Port: 30754, Marked: true,
	}
	if got := firstMark(k); got != guard.HiddenMark {
		t.Fatalf("the hash of %s is %#x: the test is ineffective", k, got)
	}
	var m Marks
	m.learn(k, guard.HiddenMark)
	if _, owned := m.MarkedService(guard.HiddenMark); owned {
		t.Errorf("%s was assigned the mark %#x", k, uint32(guard.HiddenMark))
	}
	if got := m.get(k); got == guard.HiddenMark || !isOurs(got) {
		t.Errorf("%s has mark %#x", k, got)
	}
}

// The test assigns, learns and forgets marks in random order.
func TestMarksFollowAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var m Marks
		model := map[netstate.ServiceKey]uint32{}
		taken := func(mark uint32) bool {
			for _, other := range model {
				if other == mark {
					return true
				}
			}
			return false
		}
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			k := markedPort(uint16(rapid.IntRange(1, 4).Draw(t, "port")))
			known, exists := model[k]
			switch rapid.IntRange(0, 2).Draw(t, "step") {
			case 0:
				got := m.get(k)
				if exists && got != known || !exists && taken(got) || !isOurs(got) {
					t.Fatalf("%s has mark %#x; the model has %#x", k, got, model)
				}
				model[k] = got
			case 1:
				mark := rapid.SampledFrom([]uint32{7, markPrefix | 3, markPrefix | 2, firstMark(markedPort(1))}).Draw(t, "mark")
				m.learn(k, mark)
				if !exists && !taken(mark) && isOurs(mark) {
					model[k] = mark
				}
			case 2:
				m.forget(k)
				delete(model, k)
			}
			for k, mark := range model {
				if got, owned := m.MarkedService(mark); !owned || got != k {
					t.Fatalf("mark %#x belongs to %s (%t), want %s", mark, got, owned, k)
				}
			}
		}
	})
}

func TestMarksAreStableAcrossVersions(t *testing.T) {
	for want, k := range map[uint32]netstate.ServiceKey{
		0x4c795ea3: markedPort(80),
		0x4cd46db7: {
			Key: netstate.Key{Addr: netip.MustParseAddr("2001:db8::1")}, Protocol: netstate.UDP, Port: 53, Marked: true,
		},
	} {
		if got := firstMark(k); got != want {
			t.Errorf("%s has mark %#x, want %#x", k, got, want)
		}
	}
}
