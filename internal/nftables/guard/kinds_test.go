package guard

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestEveryFlagOfAnEntryHasItsOwnSet(t *testing.T) {
	for field := range reflect.TypeFor[netstate.GuardKey]().Fields() {
		if field.Type.Kind() != reflect.Bool {
			continue
		}
		entry := netstate.GuardKey{VIP: netip.MustParseAddr("192.0.2.1"), Protocol: netstate.TCP, Port: 80}
		reflect.ValueOf(&entry).Elem().FieldByIndex(field.Index).SetBool(true)
		set := setOf(entry)
		if !slices.Contains(entrySets(FeaturesOf(entry)), set) {
			t.Errorf("%s: the table has no set %s", field.Name, set.name())
		}
		if got, _ := (Guard{}).entryOf(set.kind, elementOf(entry)); got != entry {
			t.Errorf("%s: the element in %s reads as %s", field.Name, set.name(), got)
		}
	}
}
