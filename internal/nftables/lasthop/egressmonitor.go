package lasthop

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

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
func (h *LastHop) ProbeEgress(ctx context.Context, ranges map[netip.Addr]netstate.SourcePorts) (map[netip.Addr]bool, error) {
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
		_, _ = socket.WriteToUDPAddrPort(binary.BigEndian.AppendUint32(nil, egressProbePayload), netip.AddrPortFrom(vip, port))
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

// EgressUsage counts the connections from each VIP. It dumps conntrack, which takes seconds on a busy node.
func (h *LastHop) EgressUsage(ranges map[netip.Addr]netstate.SourcePorts) (map[netip.Addr]netstate.EgressUsage, error) {
	type path struct {
		vip      netip.Addr
		protocol netstate.Protocol
		server   netip.AddrPort
	}
	used := map[path]int{}
	all := map[netip.Addr]netstate.EgressUsage{}
	err := conntrack.Table{NetNS: h.NetNS}.Each(conntrack.Filter{SNAT: true}, func(f conntrack.Flow) {
		vip := f.Client.Addr()
		if !ranges[vip].Contains(f.Client.Port()) {
			return
		}
		key := path{vip, f.Protocol, f.Server}
		used[key]++
		usage := all[vip]
		usage.Busiest = max(usage.Busiest, used[key])
		if key.protocol == netstate.TCP && !f.Replied && !f.Closed {
			usage.Unanswered++
		} else if key.protocol == netstate.TCP {
			usage.Answered++
		}
		all[vip] = usage
	})
	return all, err
}
