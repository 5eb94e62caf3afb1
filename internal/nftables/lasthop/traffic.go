package lasthop

import (
	"context"
	"fmt"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// givesConnection counts the TCP connections that the node gives to its pods: a chain that
// translates sees the first packet of each.
func givesConnection(f nft.Family) nft.Rule {
	return nft.Rule{Comment: "connection for a pod, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsTCPWithSYN(), isServed(f), nft.Counter())}
}

// answersConnection counts packets by which pods accept or refuse one, where they leave the
// node from the VIP.
func answersConnection(f nft.Family) nft.Rule {
	return nft.Rule{Comment: "answer of a pod, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.HasFlag(nft.TCPSYN|nft.TCPRST, true), f.IsVIP(f.Source), nft.Counter())}
}

// Traffic returns how many TCP connections the node has given to its pods since the table was
// made, and how many packets that accept or refuse one have left it.
func (h *LastHop) Traffic(ctx context.Context) (given, answered uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return 0, 0, err
	}
	conn, err := (nft.Namespace{NetNS: h.NetNS, Timeout: h.Timeout}).Connect()
	if err != nil {
		return 0, 0, err
	}
	for _, f := range nft.Families {
		for _, from := range []struct {
			place nft.Place
			rule  nft.Rule
			to    *uint64
		}{{hopDelivers, givesConnection(f), &given}, {hopFits, answersConnection(f), &answered}} {
			packets, err := counted(conn, from.place.In(hopTable()).Chain, from.rule.Comment)
			if err != nil {
				return 0, 0, fmt.Errorf("counting what the node's pods get: %w", err)
			}
			*from.to += packets
		}
	}
	return given, answered, nil
}

// counted returns how many packets a rule has counted; 0 if there is none of this comment.
func counted(conn *nftables.Conn, chain *nftables.Chain, comment string) (packets uint64, err error) {
	rules, err := conn.GetRules(chain.Table, chain)
	if err != nil {
		return 0, err
	}
	for _, r := range rules {
		if has, _ := userdata.GetString(r.UserData, userdata.TypeComment); has != comment {
			continue
		}
		for _, e := range r.Exprs {
			if c, ok := e.(*expr.Counter); ok {
				packets += c.Packets
			}
		}
	}
	return packets, nil
}
