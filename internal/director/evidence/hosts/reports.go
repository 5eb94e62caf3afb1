package hosts

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// report is a peer's gossip.Servers.Unserved.
type report struct {
	node     string
	unserved []gossip.AddressHash
}

type reports []report

// reportsOf returns the reports of the candidates whose heartbeats arrive.
func reportsOf(view gossip.View, apiReachable bool) (all reports) {
	for _, m := range view.Members {
		// A peer without the API server may lack a VIP altogether.
		current := m.State.APIReachable || !apiReachable
		if isCurrent(m) && m.State.Candidate && m.State.Servers.Unserved != nil && current {
			all = append(all, report{m.Node, m.State.Servers.Unserved})
		}
	}
	return all
}

func (r report) lists(hash gossip.AddressHash) bool {
	_, found := slices.BinarySearch(r.unserved, hash)
	return found
}

func (r report) serves(vip netip.Addr) bool {
	if len(r.unserved) == 0 {
		return true
	}
	return !r.lists(gossip.HashOf(vip)) && !r.lists(gossip.HashOf(vip)|gossip.Unresponsive)
}

func (all reports) unresponsive(vip netip.Addr) bool {
	return slices.ContainsFunc(all, func(r report) bool { return r.lists(gossip.HashOf(vip) | gossip.Unresponsive) })
}

// encode returns gossip.Servers.Unserved. A nil map means that nothing is known.
func encode(unserved map[netip.Addr]Reach) []gossip.AddressHash {
	if unserved == nil || len(unserved) > gossip.MaxUnserved {
		return nil
	}
	list := []gossip.AddressHash{}
	for vip, reach := range unserved {
		hash := gossip.HashOf(vip)
		if reach == Silent {
			hash |= gossip.Unresponsive
		}
		list = append(list, hash)
	}
	slices.Sort(list)
	return list
}
