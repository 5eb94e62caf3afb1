package virtualserver

import (
	"maps"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// sloppyBlockers tracks the VIPs whose connection limits keep sloppy mode off, which affects the status of other
// VirtualServers. The zero value is ready for concurrent use.
type sloppyBlockers struct {
	mu sync.Mutex
	// vips has no empty sets.
	vips map[netstate.Protocol]map[netstate.Key]struct{}
}

// update records the plan of a VIP, and reports whether the result of protocols has changed.
func (b *sloppyBlockers) update(key netstate.Key, desired plan.Desired) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.SCTP} {
		before := len(b.vips[protocol]) > 0
		if desired.State.BlocksSloppyMode(protocol) {
			b.add(protocol, key)
		} else {
			delete(b.vips[protocol], key)
		}
		after := len(b.vips[protocol]) > 0
		if !after {
			delete(b.vips, protocol)
		}
		changed = changed || before != after
	}
	return changed
}

// add requires mu.
func (b *sloppyBlockers) add(protocol netstate.Protocol, key netstate.Key) {
	if b.vips == nil {
		b.vips = map[netstate.Protocol]map[netstate.Key]struct{}{}
	}
	if b.vips[protocol] == nil {
		b.vips[protocol] = map[netstate.Key]struct{}{}
	}
	b.vips[protocol][key] = struct{}{}
}

// protocols returns the blocked protocols in no particular order.
func (b *sloppyBlockers) protocols() []netstate.Protocol {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.vips))
}

func (b *sloppyBlockers) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.vips = nil
}
