package nft

import (
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// Rule is a rule with a comment.
type Rule struct {
	Comment string
	Exprs   Expr
}

// NewRule returns a rule made of matches and statements.
func NewRule(comment string, parts ...Expr) Rule { return Rule{comment, All(parts...)} }

// maxCommentBytes leaves room for the hash within the 128 bytes that nft can load.
const maxCommentBytes = 116

// userData encodes the comment with the rule's hash. Rules are compared by it, because the library
// drops dup, socket and rt when it reads them.
func (r Rule) userData() []byte {
	text := r.Comment[:min(len(r.Comment), maxCommentBytes)]
	return userdata.AppendString(nil, userdata.TypeComment, text+" ["+r.Hash()+"]")
}

// Hash identifies the rule's matches and statements.
func (r Rule) Hash() string {
	h := fnv.New32a()
	for _, e := range r.Exprs {
		data, _ := expr.Marshal(unix.NFPROTO_INET, e) // Writing the rule reports this error.
		h.Write(data)
		if set, found := e.(literal); found {
			for _, element := range set.elements {
				h.Write(element.Key)
				h.Write(element.Val)
			}
		}
	}
	return fmt.Sprintf("%08x", h.Sum32())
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

// LookedUpSets returns the names of the sets that the chain's rules look up, or none if it cannot read them.
func LookedUpSets(conn *nftables.Conn, chain *nftables.Chain) (names []string) {
	if !HasChain(conn, chain) {
		return nil
	}
	rules, _ := conn.GetRules(chain.Table, chain)
	for _, r := range rules {
		for _, e := range r.Exprs {
			if lookup, ok := e.(*expr.Lookup); ok {
				names = append(names, lookup.SetName)
			}
		}
	}
	return names
}
