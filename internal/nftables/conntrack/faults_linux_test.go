package conntrack

import (
	"net"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
)

func TestFailedRequests(t *testing.T) {
	faults.Sweep(t, func(n *faults.Node) func() error {
		client, server := net.IP{192, 0, 2, 10}, net.IP{192, 0, 2, 100}
		for _, port := range []uint16{1, 2, 3} {
			n.Must(netlink.ConntrackCreate(netlink.ConntrackTable, unix.AF_INET, &netlink.ConntrackFlow{
				FamilyType: unix.AF_INET, TimeOut: 600,
				Forward: netlink.IPTuple{Protocol: unix.IPPROTO_UDP, SrcIP: client, SrcPort: port, DstIP: server, DstPort: 53},
				Reverse: netlink.IPTuple{Protocol: unix.IPPROTO_UDP, SrcIP: server, SrcPort: 53, DstIP: client, DstPort: port},
			}))
		}
		n.Observe = func() any {
			var ports []uint16
			n.Must(Table{}.Each(Filter{}, func(f Flow) { ports = append(ports, f.Source.Port()) }))
			slices.Sort(ports)
			return ports
		}
		return func() error { return Table{}.Delete(Filter{}, func(f Flow) bool { return f.Source.Port() != 2 }) }
	})
}
