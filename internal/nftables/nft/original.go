package nft

import (
	"bytes"
	"slices"
	"time"

	"github.com/google/nftables/expr"
	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// original loads a field of the connection's original tuple. google/nftables 0.3.0 cannot encode
// it: it sends the direction with the wrong size, and only for older address keys, on which the
// nft command aborts when it lists a concatenation.
type original struct{ *expr.Ct }

// OriginalDaddr is "ct original ip daddr": the destination before DNAT, in both directions of a
// connection. Only Namespace.Ensure can write it.
func (f Family) OriginalDaddr() Value {
	if f == IPv6 {
		return originalField(unix.NFT_CT_DST_IP6, f.AddressLen)
	}
	return originalField(unix.NFT_CT_DST_IP, f.AddressLen)
}

// OriginalDPort is OriginalDaddr for the port.
func OriginalDPort() Value { return originalField(expr.CtKeyPROTODST, 2) }

func originalField(key expr.CtKey, size uint32) Value {
	return Value{size, func(register uint32) Expr { return Expr{original{&expr.Ct{Key: key, Register: register}}} }}
}

// exceedsLibrary reports whether the library can neither write nor read the chain's rules.
func (c Chain) exceedsLibrary() bool {
	for _, rule := range c.Rules {
		for _, e := range rule.Exprs {
			switch e.(type) {
			case original, pseudoHeaderWrite:
				return true
			}
		}
	}
	return false
}

// ruleMessage returns a request about the rules of the chain.
func (c Chain) ruleMessage(kind mdnetlink.HeaderType, flags mdnetlink.HeaderFlags, attributes ...[]byte) mdnetlink.Message {
	return mdnetlink.Message{
		Header: mdnetlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind, Flags: mdnetlink.Request | flags},
		Data: slices.Concat(
			[]byte{byte(c.Chain.Table.Family), 0, 0, 0}, // struct nfgenmsg
			encode(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(c.Chain.Table.Name)),
			encode(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(c.Chain.Name)),
			slices.Concat(attributes...)),
	}
}

func batchDelimiter(kind mdnetlink.HeaderType) mdnetlink.Message {
	return mdnetlink.Message{Header: mdnetlink.Header{Type: kind, Flags: mdnetlink.Request}, Data: []byte{0, 0, 0, unix.NFNL_SUBSYS_NFTABLES}}
}

// ensureWithoutLibrary replaces the rules of an existing chain if they differ, in a transaction of its own.
func (n Namespace) ensureWithoutLibrary(c Chain) error {
	conn, err := n.Dial()
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the transaction has been acknowledged or has failed
	if err := conn.SetDeadline(time.Now().Add(n.Timeout)); err != nil {
		return err
	}
	existing, err := conn.Execute(c.ruleMessage(unix.NFT_MSG_GETRULE, mdnetlink.Dump))
	if err != nil || slices.EqualFunc(existing, c.Rules, describesRule) {
		return err
	}
	batch := []mdnetlink.Message{batchDelimiter(unix.NFNL_MSG_BATCH_BEGIN), c.ruleMessage(unix.NFT_MSG_DELRULE, mdnetlink.Acknowledge)}
	for _, rule := range c.Rules {
		expressions, err := encodeExpressions(byte(c.Chain.Table.Family), rule.Exprs)
		if err != nil {
			return err
		}
		const flags = mdnetlink.Acknowledge | mdnetlink.Create | mdnetlink.Append
		batch = append(batch, c.ruleMessage(unix.NFT_MSG_NEWRULE, flags, expressions, encode(unix.NFTA_RULE_USERDATA, rule.userData())))
	}
	_, err = conn.SendMessages(append(batch, batchDelimiter(unix.NFNL_MSG_BATCH_END)))
	for pending := 1 + len(c.Rules); pending > 0 && err == nil; pending-- {
		_, err = conn.Receive()
	}
	return err
}

func describesRule(message mdnetlink.Message, rule Rule) bool {
	const headerLen = 4 // struct nfgenmsg
	return len(message.Data) >= headerLen && bytes.Equal(Attribute(message.Data[headerLen:], unix.NFTA_RULE_USERDATA), rule.userData())
}

func encodeExpressions(family byte, rule Expr) (_ []byte, err error) {
	elements := make([][]byte, len(rule))
	for i, e := range rule {
		var data []byte
		if ct, ok := e.(original); ok {
			data = slices.Concat(encode(unix.NFTA_EXPR_NAME, nl.ZeroTerminated("ct")), encode(unix.NLA_F_NESTED|unix.NFTA_EXPR_DATA,
				encode(unix.NFTA_CT_KEY, nl.BEUint32Attr(uint32(ct.Key))), encode(unix.NFTA_CT_DREG, nl.BEUint32Attr(ct.Register)),
				encode(unix.NFTA_CT_DIRECTION, []byte{0})))
		} else if write, ok := e.(pseudoHeaderWrite); ok {
			data = write.encode()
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
