package lasthop

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	egressProbeTimeout = time.Second
	egressPollInterval = 50 * time.Millisecond
)

// ProbeEgress sends a datagram to the node's own ports of each VIP, as a server would send a reply. It returns the VIPs
// whose datagrams a director has returned. The calling thread must be in the node's network namespace.
//
// A standby's own guard would return its datagram, so it goes to the directors that via returns. If those are dead,
// the roles are outdated, as after a takeover without the API server.
func (h *LastHop) ProbeEgress(
	ctx context.Context, ranges map[netip.Addr]netstate.SourcePorts, via func(vip netip.Addr) []netip.Addr,
) (map[netip.Addr]bool, error) {
	socket, err := net.ListenUDP("udp", nil)
	if err != nil {
		return nil, fmt.Errorf("opening a socket for egress probes: %w", err)
	}
	defer func() { _ = socket.Close() }()
	pending := map[string]netip.Addr{}
	for vip, ports := range ranges {
		port := ports.First + rand.N(ports.Last-ports.First+1)
		pending[string(nft.AddressPort(vip, port))] = vip
		// A datagram that cannot be sent counts as lost.
		directors, to := via(vip), netip.AddrPortFrom(vip, port)
		for _, director := range directors {
			_ = sendThrough(director, to)
		}
		if !slices.ContainsFunc(directors, mayBeAlive) {
			_, _ = socket.WriteToUDPAddrPort(binary.BigEndian.AppendUint32(nil, egressProbePayload), to)
		}
	}
	returned := map[netip.Addr]bool{}
	deadline := time.Now().Add(egressProbeTimeout)
	for len(returned) < len(ranges) && time.Now().Before(deadline) && wakeup.Sleep(ctx, egressPollInterval) {
		keys, err := h.keysOf(probeSet)
		if err != nil {
			return nil, fmt.Errorf("reading the results of egress probes: %w", err)
		}
		for _, key := range keys {
			if vip, found := pending[string(key)]; found {
				returned[vip] = true
			}
		}
	}
	return returned, ctx.Err()
}

// mayBeAlive is false while a neighbor answers neither ARP nor NDP.
func mayBeAlive(neighbor netip.Addr) bool {
	all, _ := netlink.NeighList(0, int(nft.FamilyOf(neighbor).TableFamily))
	return !slices.ContainsFunc(all, func(n netlink.Neigh) bool {
		return n.IP.Equal(neighbor.AsSlice()) && n.State&(netlink.NUD_FAILED|netlink.NUD_INCOMPLETE) != 0
	})
}

// sendThrough sends a probe to a neighbor. A raw socket routes by its argument, and not by the packet's header.
func sendThrough(neighbor netip.Addr, to netip.AddrPort) error {
	socket, err := net.ListenIP(fmt.Sprintf("ip%s:%d", nft.FamilyOf(neighbor).Version, unix.IPPROTO_RAW), nil)
	if err != nil {
		return err
	}
	_, err = socket.WriteToIP(probePacket(to), &net.IPAddr{IP: neighbor.AsSlice()})
	return errors.Join(err, socket.Close())
}

// probePacket has a dummy source (RFC 7600 and RFC 6666), because the guard drops packets that return with an address
// of the node. It has no UDP checksum, because no socket receives it. The kernel completes an IPv4 header.
func probePacket(to netip.AddrPort) []byte {
	const size, hopLimit = 12, 64
	header := []byte{0x45, 0, 0, 0, 0, 0, 0, 0, hopLimit, unix.IPPROTO_UDP, 0, 0, 192, 0, 0, 8}
	if to.Addr().Is6() {
		header = append([]byte{0x60, 0, 0, 0, 0, size, unix.IPPROTO_UDP, hopLimit}, netip.MustParseAddr("100::").AsSlice()...)
	}
	packet := append(header, to.Addr().AsSlice()...)
	for _, field := range []uint16{netstate.DeliveryProbePort, to.Port(), size, 0} {
		packet = binary.BigEndian.AppendUint16(packet, field)
	}
	return binary.BigEndian.AppendUint32(packet, egressProbePayload)
}

// EgressUsage counts the connections from each VIP. It dumps conntrack, which takes seconds on a busy node.
func (h *LastHop) EgressUsage(ranges map[netip.Addr]netstate.SourcePorts) (map[netip.Addr]netstate.EgressUsage, error) {
	type path struct {
		vip      netip.Addr
		protocol netstate.Protocol
		server   netip.AddrPort
	}
	used := map[path]int{}
	all := map[netip.Addr]netstate.EgressUsage{}
	for vip := range ranges {
		all[vip] = netstate.EgressUsage{Connections: map[netstate.EgressConnection]netstate.Present{}}
	}
	err := conntrack.Table{NetNS: h.NetNS}.Each(conntrack.Filter{SNAT: true}, func(f conntrack.Flow) {
		vip := f.Client.Addr()
		if !ranges[vip].Contains(f.Client.Port()) {
			return
		}
		key := path{vip, f.Protocol, f.Server}
		used[key]++
		usage := all[vip]
		usage.Busiest = max(usage.Busiest, used[key])
		if f.Protocol == netstate.TCP {
			usage.Connections[netstate.EgressConnection{Server: f.Server, Port: f.Client.Port(), Answered: f.Replied}] = netstate.Present{}
		}
		all[vip] = usage
	})
	return all, err
}
