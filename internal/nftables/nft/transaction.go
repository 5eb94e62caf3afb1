package nft

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/google/nftables"
)

const (
	// MaxBatchBytes is the size of the send buffer, which must hold a whole transaction. The
	// default of 208 KiB is too small for a few thousand elements.
	MaxBatchBytes = 16 << 20
	// receiveBufferBytes holds the replies, which are read only after the whole transaction was
	// sent. Every message gets a reply, and rules are echoed in full.
	receiveBufferBytes = 128 << 20
	// MaxMessageElements limits the set elements per message, because the length of a netlink
	// attribute has 16 bits.
	MaxMessageElements = 500
)

// setIDs numbers the sets of all transactions. The library would use a variable without a lock.
var setIDs atomic.Uint32

// Ensure writes the parts of a table that differ from the kernel's.
func (n Namespace) Ensure(t Table) error {
	conn, done, err := n.Session()
	if err != nil {
		return err
	}
	defer done()
	if err := DeleteCopies(conn, t.create...); err != nil {
		return err
	}
	var separate []Chain
	t.Chains = slices.Clone(t.Chains)
	for i, c := range t.Chains {
		if c.exceedsLibrary() {
			separate = append(separate, c)
			t.Chains[i].KeepRules = true
		}
	}
	if t.Diff(conn) {
		if err := t.Queue(conn); err != nil {
			return err
		}
		if err := conn.Flush(); err != nil {
			return err
		}
	}
	for _, c := range separate {
		if err := n.ensureWithoutLibrary(c); err != nil {
			return fmt.Errorf("writing the rules of chain %s: %w", c.Chain.Name, err)
		}
	}
	return nil
}

// Diff reduces the table to what Queue must write, and reports whether that is anything. If one
// rule differs, all chains stay, so that no packet sees a mix of versions.
func (t *Table) Diff(conn *nftables.Conn) (differs bool) {
	sameRules := t.HasRules(conn)
	sameElements := t.diffSets(conn)
	if sameRules {
		t.Chains = nil
		t.Unused = nil
		t.Obsolete = nil
	}
	return !sameRules || !sameElements
}

// Queue adds the commands that create or update the tables, sets and chains to a transaction.
// It looks up Unused and Obsolete in the kernel, so the transaction must not have deleted them or their table.
func (t Table) Queue(conn *nftables.Conn) error {
	for _, table := range t.create {
		conn.AddTable(table)
	}
	for _, s := range t.Sets {
		if err := s.queue(conn); err != nil {
			return err
		}
	}
	t.queueRemovals(conn)
	// A rule can refer only to a chain that exists.
	for _, c := range t.Chains {
		conn.AddChain(c.Chain)
	}
	for _, c := range t.Chains {
		if c.KeepRules {
			continue
		}
		conn.FlushChain(c.Chain)
		for _, r := range c.Rules {
			if err := r.queue(conn, c.Chain); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t Table) queueRemovals(conn *nftables.Conn) {
	for _, chain := range t.Unused {
		if HasChain(conn, chain) {
			conn.FlushChain(chain)
			conn.DelChain(chain)
		}
	}
	for _, set := range t.Obsolete {
		if HasSet(conn, set) {
			conn.FlushSet(set)
		}
	}
}

func (r Rule) queue(conn *nftables.Conn, chain *nftables.Chain) error {
	exprs := slices.Clone(r.Exprs)
	for i, e := range exprs {
		if set, found := e.(literal); found {
			lookup, err := set.queue(conn, chain.Table)
			if err != nil {
				return err
			}
			exprs[i] = lookup
		}
	}
	conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: exprs, UserData: r.userData()})
	return nil
}

func (s Set) queue(conn *nftables.Conn) error {
	s.Set.ID = setIDs.Add(1)
	if err := conn.AddSet(s.Set, nil); err != nil {
		return err
	}
	if s.Exclusive {
		conn.FlushSet(s.Set)
	}
	return QueueElements(conn, s.Set, s.stale, s.Elements)
}

// QueueElements queues the removal and then the addition of set elements. To change the value of an
// element, pass it in both lists.
func QueueElements(conn *nftables.Conn, s *nftables.Set, remove, add []nftables.SetElement) error {
	for elements := range slices.Chunk(remove, MaxMessageElements) {
		if err := conn.SetDeleteElements(s, elements); err != nil {
			return err
		}
	}
	for elements := range slices.Chunk(add, MaxMessageElements) {
		if err := conn.SetAddElements(s, elements); err != nil {
			return err
		}
	}
	return nil
}

// HasRules reports whether all chains have the desired rules, and no
// unused chain exists.
func (t Table) HasRules(conn *nftables.Conn) bool {
	for _, c := range t.Chains {
		// Dumping the rules of a missing chain returns no error.
		if !HasChain(conn, c.Chain) {
			return false
		}
		if c.KeepRules {
			continue
		}
		rules, err := conn.GetRules(c.Chain.Table, c.Chain)
		if err != nil || !c.Matches(rules) {
			return false
		}
	}
	return !slices.ContainsFunc(t.Unused, func(chain *nftables.Chain) bool { return HasChain(conn, chain) })
}

// Matches reports whether the rules that were read from the kernel are the desired ones.
func (c Chain) Matches(rules []*nftables.Rule) bool { return slices.EqualFunc(rules, c.Rules, isRule) }

func isRule(have *nftables.Rule, want Rule) bool { return bytes.Equal(have.UserData, want.userData()) }

// HasChain reports whether a chain exists.
func HasChain(conn *nftables.Conn, chain *nftables.Chain) bool {
	_, err := conn.ListChain(chain.Table, chain.Name)
	return err == nil
}

// diffSets reduces each exclusive set to its difference from the kernel's, so that Queue writes
// only that. It reports whether there is no difference.
func (t *Table) diffSets(conn *nftables.Conn) (same bool) {
	same = true
	for i := range t.Sets {
		s := &t.Sets[i]
		if !s.Exclusive {
			continue
		}
		have, err := conn.GetSetElements(s.Set)
		if err != nil {
			// The set is missing or unreadable, so Queue refills it.
			same = false
			continue
		}
		s.Exclusive = false
		s.Elements, s.stale = Difference(s.Elements, have), Difference(have, s.Elements)
		same = same && len(s.Elements)+len(s.stale) == 0
	}
	return same
}

// Difference returns the elements of a that are missing in b or have a different value there. It
// removes duplicates, which a dump may contain.
func Difference(a, b []nftables.SetElement) []nftables.SetElement {
	values := make(map[string]string, len(b))
	for _, e := range b {
		values[string(e.Key)+string(e.KeyEnd)] = string(e.Val)
	}
	return slices.DeleteFunc(slices.Clone(a), func(e nftables.SetElement) bool {
		value, found := values[string(e.Key)+string(e.KeyEnd)]
		values[string(e.Key)+string(e.KeyEnd)] = string(e.Val)
		return found && value == string(e.Val)
	})
}
