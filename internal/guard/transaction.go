package guard

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"
)

const (
	// batchSize is room for a transaction in the socket's buffer. Of the usual 208 KiB
	// some thousand entries are too many, and a transaction is sent in one piece.
	batchSize = 16 << 20
	// answersSize is room for the answers, which are read when all has been sent. Each message
	// has one, and a rule comes back whole.
	answersSize = 128 << 20
	// messageSize is how many elements go into one message: the length of an attribute,
	// such as the list of elements, is a 16-bit number.
	messageSize = 500
)

// build queues the sets and chains, whatever of them is there. The caller has queued their tables.
func (t table) build(conn *nftables.Conn) error {
	for _, s := range t.sets {
		if err := s.build(conn); err != nil {
			return err
		}
	}
	for _, c := range t.chains {
		conn.AddChain(c.chain)
		if c.kept {
			continue
		}
		conn.FlushChain(c.chain)
		for _, r := range c.rules {
			conn.AddRule(&nftables.Rule{
				Table: c.chain.Table, Chain: c.chain, Exprs: r.exprs,
				UserData: userdata.AppendString(nil, userdata.TypeComment, r.comment),
			})
		}
	}
	return nil
}

// build queues the set and what changes in it.
func (s set) build(conn *nftables.Conn) error {
	if err := conn.AddSet(s.set, nil); err != nil {
		return err
	}
	if s.replaced {
		conn.FlushSet(s.set)
	}
	return change(conn, s.set, s.surplus, s.elements)
}

// change queues elements that leave a set and then those that come: one that gets
// another value is in both.
func change(conn *nftables.Conn, s *nftables.Set, leave, come []nftables.SetElement) error {
	for elements := range slices.Chunk(leave, messageSize) {
		if err := conn.SetDeleteElements(s, elements); err != nil {
			return err
		}
	}
	for elements := range slices.Chunk(come, messageSize) {
		if err := conn.SetAddElements(s, elements); err != nil {
			return err
		}
	}
	return nil
}

// hasRules says whether the chains hold the rules that build would make, by their
// comments.
func (t table) hasRules(conn *nftables.Conn) bool {
	for _, c := range t.chains {
		// A dump of the rules of a chain that does not exist is empty.
		if _, err := conn.ListChain(c.chain.Table, c.chain.Name); err != nil {
			return false
		}
		if c.kept {
			continue
		}
		rules, err := conn.GetRules(c.chain.Table, c.chain)
		if err != nil {
			return false
		}
		var have, want []string
		for _, r := range rules {
			comment, _ := userdata.GetString(r.UserData, userdata.TypeComment)
			have = append(have, comment)
		}
		for _, r := range c.rules {
			want = append(want, r.comment)
		}
		if !slices.Equal(have, want) {
			return false
		}
	}
	return true
}

// compare leaves to the sets that are given as a whole only what differs from the
// kernel's, and says whether nothing does.
func (t *table) compare(conn *nftables.Conn) (same bool) {
	same = true
	for i := range t.sets {
		s := &t.sets[i]
		if !s.replaced {
			continue
		}
		have, err := conn.GetSetElements(s.set)
		if err != nil {
			// It is not there, or nobody knows what is in it: it is filled anew.
			same = false
			continue
		}
		s.replaced = false
		s.elements, s.surplus = difference(s.elements, have), difference(have, s.elements)
		same = same && len(s.elements)+len(s.surplus) == 0
	}
	return same
}

// difference returns the elements of a that b has not, or has with another value. A
// dump may list one twice: here it is there once.
func difference(a, b []nftables.SetElement) []nftables.SetElement {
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
