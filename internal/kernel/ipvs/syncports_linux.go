package ipvs

import (
	"context"
	"math/bits"
	"net/netip"

	"github.com/prometheus/procfs"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

// maxSyncPorts is IPVS_SYNC_PORTS_MAX in net/netfilter/ipvs/ip_vs_sync.c.
const maxSyncPorts = 64

// countPorts returns the number of ports that the running daemons use, or 0 if it cannot be read.
//
// IPVS does not report it. It reads the sysctl sync_ports only when a daemon starts while the other one does not
// run, and then applies that value to both. The master daemon has a connected socket for each port.
//
// The daemons are not restarted for a new value. During an upgrade, directors would do that one at a time, and so
// create a mismatch.
func (s *Syncer) countPorts(ctx context.Context, first netip.AddrPort) int {
	var sockets procfs.NetUDP
	err := s.table.ns.Run(ctx, func() error {
		files, err := procfs.NewFS("/proc/thread-self")
		if err != nil {
			return err
		}
		if first.Addr().Is4() {
			sockets, err = files.NetUDP()
		} else {
			sockets, err = files.NetUDP6()
		}
		return err
	})
	if err != nil {
		return 0
	}
	var remotes []netip.AddrPort
	for _, socket := range sockets {
		remotes = append(remotes, netip.AddrPortFrom(netdev.FromIP(socket.RemAddr).Unmap(), uint16(socket.RemPort)))
	}
	return portsAmong(remotes, first)
}

// portsAmong returns the size of the range of ports that starts at first. The kernel allows only powers
// of two, which makes up for a socket that the listing skipped because others were being closed.
func portsAmong(remotes []netip.AddrPort, first netip.AddrPort) (ports int) {
	for _, remote := range remotes {
		if offset := remote.Port() - first.Port(); remote.Addr() == first.Addr() && offset < maxSyncPorts {
			ports = max(ports, 1<<bits.Len16(offset))
		}
	}
	return ports
}
