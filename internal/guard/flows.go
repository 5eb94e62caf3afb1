package guard

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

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

// MatchConntrackFlow implements netlink.CustomConntrackFilter: it matches what is over.
func (e endings) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	vip, _ := netip.AddrFromSlice(flow.Forward.DstIP)
	pod, _ := netip.AddrFromSlice(flow.Reverse.SrcIP)
	vip, pod = vip.Unmap(), pod.Unmap()
	over, has := e[netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.Protocol(flow.Forward.Protocol), Port: flow.Forward.DstPort}]
	return has && pod != vip && over.pods[pod] != over.others
}

// forget has connection tracking forget what is over: who goes on gets another pod by UDP, and
// a reset by TCP. It reads the whole table.
func (e endings) forget(ns int) error {
	at := netns.None()
	if ns != 0 {
		at = netns.NsHandle(ns)
	}
	handle, err := netlink.NewHandleAt(at, unix.NETLINK_NETFILTER)
	if err != nil {
		return fmt.Errorf("opening connection tracking: %w", err)
	}
	defer handle.Close()
	var all error
	for _, family := range []netlink.InetFamily{unix.AF_INET, unix.AF_INET6} {
		_, err := handle.ConntrackDeleteFilters(netlink.ConntrackTable, family, e)
		// One that ended meanwhile is gone too.
		if err != nil && !errors.Is(err, unix.ENOENT) {
			all = errors.Join(all, fmt.Errorf("ending connections to pods: %w", err))
		}
	}
	return all
}
