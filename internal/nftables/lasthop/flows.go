package lasthop

import (
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// endings say which connections to pods are over although they go on: connection tracking
// keeps them with their pod for as long as somebody sends.
type endings map[netstate.ServiceKey]ending

// ending is what is over of one service.
type ending struct {
	// others says that all is over but what goes to pods, else only that does. A UDP client
	// that always sends from one port, as those of syslog and RADIUS do, never leaves by itself.
	others bool
	pods   map[netip.Addr]bool
}

func endingsOf(hop netstate.LastHop) endings {
	all := endings{}
	for service := range hop.Delivered {
		backends := hop.Services[service]
		over := ending{others: service.Protocol == netstate.UDP, pods: map[netip.Addr]bool{}}
		if over.others {
			for _, pod := range backends.Preferred() {
				over.pods[pod.Addr] = true
			}
		} else {
			for _, pod := range backends.Failed {
				over.pods[pod] = true
			}
		}
		if over.others || len(over.pods) > 0 {
			all[service] = over
		}
	}
	return all
}

// begun says whether something is over now that was not before, or may have been if that is
// not known. Only pods count that were given connections: every new pod is not ready at first, and
// reading all of connection tracking takes a busy node seconds.
func (e endings) begun(before *netstate.LastHop, given map[netip.Addr]bool) bool {
	if before == nil {
		return len(e) > 0
	}
	then := endingsOf(*before)
	for service, over := range e {
		had := then[service]
		more, less := over.pods, had.pods
		if over.others {
			more, less = less, more
		}
		for pod := range more {
			if !less[pod] && given[pod] {
				return true
			}
		}
	}
	return false
}

// matches reports whether a flow must end.
func (e endings) matches(f flow) bool {
	over, has := e[f.service]
	return has && f.replier != f.service.Key.Addr && over.pods[f.replier] != over.others
}

// forget deletes the flows that must end from connection tracking. A client that keeps sending
// gets another pod by UDP, and a reset by TCP.
func (e endings) forget(ns int) error {
	if err := deleteFlows(ns, e.matches); err != nil {
		return fmt.Errorf("ending connections to pods: %w", err)
	}
	return nil
}
