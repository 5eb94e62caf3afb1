// Package staleflows removes the UDP flows that connection sync delivers for a real server that is gone.
//
// A sync message can arrive seconds after both directors have removed its server. The kernel then creates an entry
// without a destination, which no later removal expires, and ignores the flow's later messages (ip_vs_proc_conn in
// ip_vs_sync.c). After a takeover, a sender with a fixed port would keep that entry alive forever. IPVS has no command
// to delete an entry, so Run reads the same messages as the kernel, and sends it corrections.
package staleflows

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// A flow whose service has no usable server waits for one, within these limits.
	maxWaiting = 1 << 14
	maxWait    = time.Hour
)

// flow is a received record.
type flow struct {
	record

	// missedAt is when its server was first missing from the kernel, or zero.
	missedAt time.Time
	// expired means that a correction without a server has been sent.
	expired bool
}

// view caches the kernel's servers for one batch of flows.
type view struct {
	kernel func(netstate.Key) netstate.State
	now    time.Time
	ports  map[netip.AddrPort]servers
}

func newView(kernel func(netstate.Key) netstate.State) view {
	return view{kernel, time.Now(), map[netip.AddrPort]servers{}}
}

// examine updates a flow's missedAt, and returns the servers of its port.
func (v view) examine(f *flow) servers {
	vip := f.service()
	current, known := v.ports[vip]
	if !known {
		current = serversAt(v.kernel(netstate.Key{Addr: vip.Addr()}), vip)
		v.ports[vip] = current
	}
	if !current.present[f.server()] {
		f.missedAt = cmp.Or(f.missedAt, v.now)
	}
	return current
}

// corrections returns a record for each flow whose entry may lack a destination. The entry then expires, and the
// flow's next message creates the right one. A packet would renew it, so the record also names a server that the
// kernel has. If there is none, the flow is among those waiting for the next call.
func (v view) corrections(flows []flow) (changed []record, waiting []flow) {
	for _, f := range flows {
		switch current := v.examine(&f); {
		case f.missedAt.IsZero(), v.now.Sub(f.missedAt) > maxWait:
			continue
		case current.present[f.server()]:
		case len(current.usable) > 0:
			f.moveTo(current.usable[len(changed)%len(current.usable)])
		case f.expired:
			waiting = append(waiting, f)
			continue
		default:
			f.expired = true
			waiting = append(waiting, f)
		}
		f.expireSoon()
		changed = append(changed, f.record)
	}
	return changed, waiting[max(0, len(waiting)-maxWaiting):]
}

// servers are the destinations of one port. The usable ones have a weight.
type servers struct {
	present map[netip.AddrPort]bool
	usable  []netip.AddrPort
}

func serversAt(state netstate.State, vip netip.AddrPort) servers {
	found := servers{present: map[netip.AddrPort]bool{}}
	service, _ := state.ServiceAt(netstate.Key{Addr: vip.Addr()}, netstate.UDP, vip.Port())
	for key, destination := range state.Destinations {
		if key.Service != service {
			continue
		}
		server := netip.AddrPortFrom(key.Addr, cmp.Or(key.Port, vip.Port()))
		found.present[server] = true
		if destination.Weight > 0 {
			found.usable = append(found.usable, server)
		}
	}
	return found
}
