package portcheck

import (
	"maps"
	"net/netip"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// The kernel remembers for an hour which clients could connect to a port. If another VirtualServer gets that port,
// it may refuse those clients by policy, which would look like an outage. They therefore do not count as evidence
// until the kernel has forgotten them.

// clientMemory exceeds the time for which the kernel remembers a client.
const clientMemory = time.Hour + 2*time.Minute

// owners has the VirtualServer of each port that has had traffic within clientMemory.
type owners map[netip.AddrPort]ownership

type ownership struct {
	owner             types.NamespacedName
	usedAt, changedAt time.Time
}

// recordTraffic notes the current owner of a port that has traffic. A port without a plan keeps its last owner.
func (o owners) recordTraffic(port netip.AddrPort, desired plan.Desired, now time.Time) {
	service, _ := desired.State.ServiceAt(netstate.Key{Addr: port.Addr()}, netstate.TCP, port.Port())
	owner, planned := desired.Owners[service]
	if !planned {
		return
	}
	last, known := o[port]
	if known && last.owner != owner {
		last.changedAt = now
	}
	o[port] = ownership{owner: owner, usedAt: now, changedAt: last.changedAt}
}

// changedRecently reports whether the kernel may still remember the clients of a port's previous owner.
func (o owners) changedRecently(port netip.AddrPort, now time.Time) bool {
	return now.Sub(o[port].changedAt) < clientMemory
}

func (o owners) expire(now time.Time) {
	maps.DeleteFunc(o, func(_ netip.AddrPort, last ownership) bool { return now.Sub(last.usedAt) > clientMemory })
}
