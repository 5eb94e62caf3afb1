package lasthop

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop/flows"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// A local client's flow passes a director if it began before the node had a pod. When its server leaves, the director may
// choose this node, whose conntrack entry rules out DNAT. Only a packet that returns shows this, so rules record those.

const (
	// A UDP client loses its datagrams until the sets are read. A connection of another protocol is lost already and only
	// waits for its reset, so a node without a UDP pod reads them at the tick that wakes the agent anyway.
	returnedUDPInterval, returnedOtherInterval = 400 * time.Millisecond, time.Second
	// returnedTimeout lets each packet be read at least once.
	returnedTimeout = returnedOtherInterval + 200*time.Millisecond
	// returnedPause multiplies the duration of a deletion, so that packets cannot keep the agent busy.
	returnedPause = 10
	// maxReturned is small, because each read visits all buckets of a set, also on an idle node. If the set is full,
	// a later packet of the flow is recorded. Records leave only by their timeout, so 320 flows can move each second.
	maxReturned = 384
)

// returnedSet holds the source and the service of those packets.
func returnedSet(f nft.Family) *nftables.Set {
	port := nftables.TypeInetService
	key := nftables.MustConcatSetType(f.AddressType, port, f.AddressType, nftables.TypeInetProto, port)
	set := filledByRules(familySet(f, "returned", key), returnedTimeout)
	set.Size = maxReturned
	return set
}

func recordReturned(f nft.Family) nft.Expr {
	key := nft.Key(f.Saddr(), nft.SPort, f.Daddr(), nft.L4Proto, nft.DPort)
	return nft.All(hasLocalPod(f), nft.SkipInCopies(), key.AddTo(returnedSet(f).Name, nft.DefaultTimeout))
}

// addUDPReturns adds the chain that records the datagrams of the node's own addresses. Every packet passes it, so it
// exists only while the node has a pod for a UDP port.
func addUDPReturns(t *nft.Table, hop netstate.LastHop) {
	if !hasUDPPod(hop) {
		return
	}
	t.AddChain(podsTable(), returnsChain, nft.NewRule("other traffic", nft.Not(nft.IsUDP()), nft.Accept()))
	for _, f := range nft.Families {
		t.Append(returnsChain, f.Rule("returned", f.ToVIP(), nft.IIF.IsNot(nft.LoopbackIndex), nft.SourceIsLocal(), recordReturned(f)))
	}
}

func hasUDPPod(hop netstate.LastHop) bool {
	for service := range hop.Services {
		if slices.ContainsFunc(hop.Ports.Of(service), func(ports netstate.PortRange) bool { return ports.Protocol == netstate.UDP }) {
			return true
		}
	}
	return false
}

// parseReturned decodes a key of returnedSet.
func parseReturned(key []byte) (p flows.Packet, ok bool) {
	const padded = 4
	size := max(len(key)-3*padded, 0) / 2
	source, ok := netip.AddrFromSlice(key[:size])
	if !ok {
		return p, false
	}
	p.Source = netip.AddrPortFrom(source, binary.BigEndian.Uint16(key[size:]))
	p.Protocol, p.Destination, ok = parsePort(key[size+padded:])
	return p, ok
}

// FollowReturned deletes the conntrack entries of returned packets, until ctx ends. Their clients then reach a local pod.
func (h *LastHop) FollowReturned(ctx context.Context, log *slog.Logger) {
	var pacer wakeup.Pacer
	for wakeup.SleepUntilTick(ctx, h.returnedInterval()) {
		packets, start := h.returned(), time.Now()
		if len(packets) == 0 {
			continue
		}
		if err := h.Flows().DeleteReturned(packets); err != nil {
			log.Warn("Failed to delete the conntrack entries of returned packets", "error", err)
		}
		// The wait for the next tick is part of the pause.
		wakeup.Sleep(ctx, pacer.Pause(returnedPause, time.Since(start))-h.returnedInterval())
	}
}

func (h *LastHop) returnedInterval() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.written != nil && hasUDPPod(*h.written) {
		return returnedUDPInterval
	}
	return returnedOtherInterval
}

// returned ignores a missing table, which the next Set restores.
func (h *LastHop) returned() map[flows.Packet]bool {
	if !h.hasPods() {
		return nil
	}
	keys, _ := h.keysOf(returnedSet)
	packets := map[flows.Packet]bool{}
	for _, key := range keys {
		if p, ok := parseReturned(key); ok {
			packets[p] = true
		}
	}
	return packets
}

func (h *LastHop) hasPods() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.written != nil && len(h.written.Services) > 0
}
