package nft

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"
)

const (
	// BatchSize is room for a transaction in the socket's buffer. Of the usual 208 KiB
	// some thousand entries are too many, and a transaction is sent in one piece.
	BatchSize = 16 << 20
	// answersSize is room for the answers, which are read when all has been sent. Each message
	// has one, and a rule comes back whole.
	answersSize = 128 << 20
	// MessageSize is how many elements go into one message: the length of an attribute,
	// such as the list of elements, is a 16-bit number.
	MessageSize = 500
)

// Build queues the sets and chains, whatever of them is there. The caller has queued their tables.
func (t Table) Build(conn *nftables.Conn) error {
	for _, s := range t.Sets {
		if err := s.build(conn); err != nil {
			return err
		}
	}
	for _, c := range t.Chains {
		conn.AddChain(c.Chain)
		if c.Kept {
			continue
		}
		conn.FlushChain(c.Chain)
		for _, r := range c.Rules {
			conn.AddRule(&nftables.Rule{
				Table: c.Chain.Table, Chain: c.Chain, Exprs: r.Exprs,
				UserData: userdata.AppendString(nil, userdata.TypeComment, r.Comment),
			})
		}
	}
	return nil
}

// build queues the set and what changes in it.
func (s Set) build(conn *nftables.Conn) error {
	if err := conn.AddSet(s.Set, nil); err != nil {
		return err
	}
	if s.Replaced {
		conn.FlushSet(s.Set)
	}
	return Change(conn, s.Set, s.surplus, s.Elements)
}

// Change queues elements that leave a set and then those that come: one that gets
// another value is in both.
func Change(conn *nftables.Conn, s *nftables.Set, leave, come []nftables.SetElement) error {
	for elements := range slices.Chunk(leave, MessageSize) {
		if err := conn.SetDeleteElements(s, elements); err != nil {
			return err
		}
	}
	for elements := range slices.Chunk(come, MessageSize) {
		if err := conn.SetAddElements(s, elements); err != nil {
			return err
		}
	}
	return nil
}

// HasRules says whether the chains hold the rules that build would make, by their
// comments.
func (t Table) HasRules(conn *nftables.Conn) bool {
	for _, c := range t.Chains {
		// A dump of the rules of a chain that does not exist is empty.
		if _, err := conn.ListChain(c.Chain.Table, c.Chain.Name); err != nil {
			return false
		}
		if c.Kept {
			continue
		}
		rules, err := conn.GetRules(c.Chain.Table, c.Chain)
		if err != nil {
			return false
		}
		var have, want []string
		for _, r := range rules {
			comment, _ := userdata.GetString(r.UserData, userdata.TypeComment)
			have = append(have, comment)
		}
		for _, r := range c.Rules {
			want = append(want, r.Comment)
		}
		if !slices.Equal(have, want) {
			return false
		}
	}
	return true
}

// Compare leaves to the sets that are given as a whole only what differs from the
// kernel's, and says whether nothing does.
func (t *Table) Compare(conn *nftables.Conn) (same bool) {
	same = true
	for i := range t.Sets {
		s := &t.Sets[i]
		if !s.Replaced {
			continue
		}
		have, err := conn.GetSetElements(s.Set)
		if err != nil {
			// It is not there, or nobody knows what is in it: it is filled anew.
			same = false
			continue
		}
		s.Replaced = false
		s.Elements, s.surplus = Difference(s.Elements, have), Difference(have, s.Elements)
		same = same && len(s.Elements)+len(s.surplus) == 0
	}
	return same
}

// Difference returns the elements of a that b has not, or has with another value. A
// dump may list one twice: here it is there once.
func Difference(a, b []nftables.SetElement) []nftables.SetElement {
	values := make(map[string]string, len(b))
	for _, e := range b {
		values[string(e.Key)] = string(e.Val)
	}
	return slices.DeleteFunc(slices.Clone(a), func(e nftables.SetElement) bool {
		value, there := values[string(e.Key)]
		values[string(e.Key)] = string(e.Val)
		return there && value == string(e.Val)
	})
}
