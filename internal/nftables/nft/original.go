package nft

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// original loads a field of the connection's original tuple. google/nftables 0.3.0 cannot encode
// it: it sends the direction with the wrong size, and only for older address keys, on which the
// nft command aborts when it lists a concatenation.
type original struct{ *expr.Ct }

// LoadOriginalService is LoadService for the destination before DNAT, in both directions of a
// connection. Only ReplaceRules can write it.
func (f Family) LoadOriginalService() []expr.Any {
	address := expr.CtKey(unix.NFT_CT_DST_IP)
	if f == IPv6 {
		address = unix.NFT_CT_DST_IP6
	}
	return []expr.Any{
		original{&expr.Ct{Key: address, Register: reg}},
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: f.NextRegister},
		original{&expr.Ct{Key: expr.CtKeyPROTODST, Register: f.NextRegister + 1}},
	}
}

// ReplaceRules replaces the rules of an existing chain in a transaction of its own.
func (n Namespace) ReplaceRules(chain *nftables.Chain, rules ...[]expr.Any) error {
	family := byte(chain.Table.Family)
	delimiter := func(kind mdnetlink.HeaderType) mdnetlink.Message {
		return mdnetlink.Message{Header: mdnetlink.Header{Type: kind, Flags: mdnetlink.Request}, Data: []byte{0, 0, 0, unix.NFNL_SUBSYS_NFTABLES}}
	}
	command := func(kind mdnetlink.HeaderType, flags mdnetlink.HeaderFlags, more ...byte) mdnetlink.Message {
		return mdnetlink.Message{
			Header: mdnetlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind, Flags: mdnetlink.Request | mdnetlink.Acknowledge | flags},
			Data: slices.Concat([]byte{family, 0, 0, 0},
				encode(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(chain.Table.Name)), encode(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(chain.Name)), more),
		}
	}
	batch := []mdnetlink.Message{delimiter(unix.NFNL_MSG_BATCH_BEGIN), command(unix.NFT_MSG_DELRULE, 0)}
	for _, rule := range rules {
		expressions, err := encodeExpressions(family, rule)
		if err != nil {
			return err
		}
		batch = append(batch, command(unix.NFT_MSG_NEWRULE, mdnetlink.Create|mdnetlink.Append, expressions...))
	}
	conn, err := n.Dial()
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the transaction has been acknowledged or has failed
	if err = conn.SetDeadline(time.Now().Add(n.Timeout)); err == nil {
		_, err = conn.SendMessages(append(batch, delimiter(unix.NFNL_MSG_BATCH_END)))
	}
	for pending := 1 + len(rules); pending > 0 && err == nil; pending-- {
		_, err = conn.Receive()
	}
	if err != nil {
		return fmt.Errorf("writing the rules of chain %s: %w", chain.Name, err)
	}
	return nil
}

func encodeExpressions(family byte, rule []expr.Any) (_ []byte, err error) {
	elements := make([][]byte, len(rule))
	for i, e := range rule {
		var data []byte
		if ct, ok := e.(original); ok {
			data = slices.Concat(encode(unix.NFTA_EXPR_NAME, nl.ZeroTerminated("ct")), encode(unix.NLA_F_NESTED|unix.NFTA_EXPR_DATA,
				encode(unix.NFTA_CT_KEY, nl.BEUint32Attr(uint32(ct.Key))), encode(unix.NFTA_CT_DREG, nl.BEUint32Attr(ct.Register)),
				encode(unix.NFTA_CT_DIRECTION, []byte{0})))
		} else if data, err = expr.Marshal(family, e); err != nil {
			return nil, err
		}
		elements[i] = encode(unix.NLA_F_NESTED|unix.NFTA_LIST_ELEM, data)
	}
	return encode(unix.NLA_F_NESTED|unix.NFTA_RULE_EXPRESSIONS, elements...), nil
}

// encode returns a padded netlink attribute.
func encode(kind int, parts ...[]byte) []byte {
	return nl.NewRtAttr(kind, slices.Concat(parts...)).Serialize()
}
