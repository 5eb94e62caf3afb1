package program

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestKeysCoverExactlyTheRange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		first := rapid.Uint16Min(1).Draw(t, "first")
		last := rapid.Uint16Min(first).Draw(t, "last")
		next := int(first)
		for _, key := range keysOf(flowcache.Service{Ports: netstate.PortRange{First: first, Last: last}}) {
			size := 1 << (serviceKeyBits - key.PrefixLength)
			if int(key.Port.number()) != next || next%size != 0 {
				t.Fatalf("the key %+v is not an aligned block at port %d", key, next)
			}
			next += size
		}
		if next != int(last)+1 {
			t.Fatalf("the keys end before port %d", next)
		}
	})
}
