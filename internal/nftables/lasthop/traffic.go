package lasthop

import (
	"context"
	"fmt"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// countConnections counts the TCP connections forwarded to local pods. A NAT chain sees only the
// first packet of each.
func countConnections(f nft.Family) nft.Rule {
	return f.Rule("connection for a pod", nft.IsTCPWithSYN(), hasLocalPod(f), nft.Counter())
}

// countReplies counts the SYN and RST packets that leave the node from a VIP.
func countReplies(f nft.Family) nft.Rule {
	return f.Rule("reply of a pod", f.FromVIP(), nft.Counter())
}

// Traffic returns the number of TCP connections forwarded to local pods since the table was
// created, and the number of SYN and RST packets that the pods sent in reply.
func (h *LastHop) Traffic(ctx context.Context) (connections, replies uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return 0, 0, err
	}
	conn, err := h.namespace().Connect()
	if err != nil {
		return 0, 0, err
	}
	for _, f := range nft.Families {
		for _, from := range []struct {
			chain nft.ChainSpec
			rule  nft.Rule
			to    *uint64
		}{{deliverChain, countConnections(f), &connections}, {answersChain, countReplies(f), &replies}} {
			packets, err := nft.CountedPackets(conn, from.chain.In(podsTable()).Chain, from.rule.Comment)
			if err != nil {
				return 0, 0, fmt.Errorf("reading the traffic counters of local pods: %w", err)
			}
			*from.to += packets
		}
	}
	return connections, replies, nil
}
