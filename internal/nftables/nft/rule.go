package nft

import (
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
)

// Rule is a rule with a comment.
type Rule struct {
	Comment string
	Exprs   Expr
}

// NewRule returns a rule made of matches and statements.
func NewRule(comment string, parts ...Expr) Rule { return Rule{comment, All(parts...)} }

func (r Rule) userData() []byte {
	if r.Comment == "" {
		return nil
	}
	return userdata.AppendString(nil, userdata.TypeComment, r.Comment)
}

// CountedPackets returns the sum of the counters of the chain's rules whose comments have a prefix.
func CountedPackets(conn *nftables.Conn, chain *nftables.Chain, prefix string) (packets uint64, err error) {
	rules, err := conn.GetRules(chain.Table, chain)
	for _, r := range rules {
		comment, _ := userdata.GetString(r.UserData, userdata.TypeComment)
		for _, e := range r.Exprs {
			if c, ok := e.(*expr.Counter); ok && strings.HasPrefix(comment, prefix) {
				packets += c.Packets
			}
		}
	}
	return packets, err
}
