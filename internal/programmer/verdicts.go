package programmer

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// roster is the servers of a service in a plan, in order.
type roster []netstate.DestinationKey

// rosters returns those of the services whose scheduler is netstate.Ordered.
func rosters(desired plan.Desired) map[netstate.ServiceKey]roster {
	all := map[netstate.ServiceKey]roster{}
	for key := range desired.State.Destinations {
		if desired.State.Services[key.Service].Ordered() {
			all[key.Service] = append(all[key.Service], key)
		}
	}
	for _, servers := range all {
		slices.SortFunc(servers, func(a, b netstate.DestinationKey) int {
			return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
		})
	}
	return all
}

// hash is the same for the same servers, on every director and in every version.
func (r roster) hash() uint64 {
	h := fnv.New64a()
	for _, server := range r {
		addr := server.Addr.As16()
		h.Write(addr[:])
		h.Write(binary.BigEndian.AppendUint16(nil, server.Port))
	}
	return h.Sum64()
}

// HealthReportsIn returns what the kernel holds of the Ordered services of a plan, for the
// other directors: the servers that get no new connections there are down, why ever
// that is. Of a service that is not in the kernel it says nothing.
func HealthReportsIn(desired plan.Desired, have netstate.State) []gossip.HealthReport {
	if !hasOrdered(desired) {
		return nil
	}
	var all []gossip.HealthReport
	for key, servers := range rosters(desired) {
		if _, there := have.Services[key]; !there {
			continue
		}
		down := make([]byte, (len(servers)+7)/8)
		for i, server := range servers {
			if have.Destinations[server].Weight == 0 {
				down[i/8] |= 1 << (i % 8)
			}
		}
		all = append(all, gossip.HealthReport{
			Service: gossiped(key), Servers: servers.hash(), Down: strings.TrimRight(string(down), "\x00"),
		})
	}
	return all
}

// gossiped returns a service as gossip names it.
func gossiped(key netstate.ServiceKey) gossip.Service {
	return gossip.Service{VIP: key.Key.Addr, Protocol: uint8(key.Protocol), Port: key.Port, Marked: key.Marked}
}

// Understand returns what heard tells of the servers of a plan. Of a service that has
// other servers there it tells nothing: the tables differ anyway until both
// directors have the same plan.
func Understand(desired plan.Desired, heard func(gossip.Service) (gossip.HealthReport, bool)) map[netstate.DestinationKey]health.Status {
	all := map[netstate.DestinationKey]health.Status{}
	for key, servers := range rosters(desired) {
		said, known := heard(gossiped(key))
		if !known || said.Servers != servers.hash() {
			continue
		}
		for i, server := range servers {
			all[server] = health.Up
			if i/8 < len(said.Down) && said.Down[i/8]>>(i%8)&1 != 0 {
				all[server] = health.Down
			}
		}
	}
	return all
}

// HealthReports returns what this director's kernel holds of the services whose scheduler
// is netstate.Ordered, of all VIPs that are served.
func (w *Worker) HealthReports() []gossip.HealthReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []gossip.HealthReport
	for _, key := range w.tally.with[hasVerdicts].list() {
		all = append(all, w.entries[key].verdicts...)
	}
	return all
}
