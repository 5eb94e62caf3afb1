package guard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// ErrNoTable means that the table does not exist, for example after the ruleset was flushed. Call
// Ensure first.
var ErrNoTable = errors.New("the guard's nftables table does not exist")

// Change adds and deletes entries in one atomic transaction, after one for the chains of source ranges. Each transaction costs an RCU grace
// period regardless of its size, so callers should batch changes. The last change to an entry wins.
// Adding an existing entry or deleting a missing one is not an error. A new entry takes effect only
// if Ensure has installed its Features.
func (g Guard) Change(ctx context.Context, changes ...netstate.GuardChange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	desired := map[netstate.GuardKey]bool{}
	for _, c := range changes {
		desired[c.Entry] = c.Verb != netstate.Del
	}
	err := g.write(ctx, desired)
	if !nft.IsErrno(err, unix.ENOENT) {
		return err
	}
	// Either an entry to delete or the whole table is missing.
	existing, err := g.Read(ctx, maps.Keys(desired))
	if err != nil {
		return err
	}
	maps.DeleteFunc(desired, func(k netstate.GuardKey, present bool) bool {
		_, found := existing[k]
		return !present && !found
	})
	if err = g.write(ctx, desired); nft.IsErrno(err, unix.ENOENT) {
		if FeaturesOf(slices.Collect(maps.Keys(desired))...).Has(Limited) {
			return fmt.Errorf("the module nft_limit is missing, or %w: %w", ErrNoTable, err)
		}
		return fmt.Errorf("%w: %w", ErrNoTable, err)
	}
	return err
}

// write adds (true) and deletes (false) entries in one transaction.
func (g Guard) write(ctx context.Context, desired map[netstate.GuardKey]bool) error {
	before, err := g.readRestrictions(ctx, slices.Collect(maps.Keys(desired)))
	if err != nil {
		return err
	}
	after := before.with(desired)
	if err := g.writeChains(after); err != nil {
		return err
	}
	conn, err := g.namespace().Connect()
	if err != nil {
		return err
	}
	if err := g.queueEntries(conn, desired); err != nil {
		return err
	}
	if err := before.queueElements(conn, after); err != nil {
		return err
	}
	limited, err := g.readLimits(ctx, maps.Keys(desired))
	if err != nil {
		return err
	}
	sets, err := g.readFlowSets(limited, desired)
	if err != nil {
		return err
	}
	replaced, err := limited.queue(conn, desired, sets)
	if err != nil {
		return err
	}
	if err := conn.Flush(); err != nil {
		return err
	}
	before.deleteUnused(conn, after)
	deleteUnusedLimits(conn, replaced, sets)
	return nil
}

func (g Guard) queueEntries(conn *nftables.Conn, desired map[netstate.GuardKey]bool) error {
	type elements struct{ remove, add []nftables.SetElement }
	of := map[entrySet]*elements{}
	for k, present := range desired {
		for set, element := range g.elements(k) {
			if of[set] == nil {
				of[set] = &elements{}
			}
			if present {
				of[set].add = append(of[set].add, element)
			} else {
				of[set].remove = append(of[set].remove, element)
			}
		}
	}
	for set, e := range of {
		if err := nft.QueueElements(conn, set.describe(), e.remove, e.add); err != nil {
			return err
		}
	}
	return nil
}

// elementKey returns the set key of an entry: its VIP, or its service if it has one.
func elementKey(k netstate.GuardKey) []byte {
	if k.Protocol == 0 && k.Port == 0 {
		return k.VIP.AsSlice()
	}
	return nft.ServiceKey(k.VIP, k.Protocol, k.Port)
}

// elementOf returns the element of an entry, without its value.
func elementOf(k netstate.GuardKey) nftables.SetElement {
	element := nftables.SetElement{Key: elementKey(k)}
	if k.EndPort != 0 {
		element.KeyEnd = nft.ServiceKey(k.VIP, k.Protocol, k.EndPort)
	}
	return element
}

// parsePorts is the inverse of elementOf.
func parsePorts(e nftables.SetElement) (netstate.GuardKey, bool) {
	k, ok := parseElement(e.Key)
	end, _ := parseElement(e.KeyEnd)
	k.EndPort = end.Port
	return k, ok
}

// extraPortComment is the comment on both elements of an additional port of a marked service. It is
// the only record of which of the ports that share a mark identifies the service.
const extraPortComment = "for protocol %d port %d"

// elements yields the sets and elements of an entry. An additional port has two elements: one
// sets the mark and one accepts the packet. The types restrictions and limits write their own.
func (g Guard) elements(k netstate.GuardKey) iter.Seq2[entrySet, nftables.SetElement] {
	return func(yield func(entrySet, nftables.SetElement) bool) {
		if k.Refused != "" || k.Limits() {
			return
		}
		element := elementOf(k)
		if k.Marked {
			element.Val = nft.Uint32(g.Marks.Mark(k))
		}
		if k.IsExtraPort() {
			element.Comment = fmt.Sprintf(extraPortComment, k.For.Protocol, k.For.Number)
		}
		if yield(setOf(k), element) && k.IsExtraPort() {
			element.Val = nil
			yield(serviceKind.setFor(k), element)
		}
	}
}

func addElement(t *nft.Table, name string, element nftables.SetElement) {
	for i, s := range t.Sets {
		if s.Set.Name == name {
			t.Sets[i].Elements = append(s.Elements, element)
		}
	}
}

// parseElement is the inverse of elementKey. It returns false for a key of any other length.
func parseElement(key []byte) (netstate.GuardKey, bool) {
	size := 16
	if len(key) == 4 || len(key) == 12 {
		size = 4
	}
	if len(key) != size && len(key) != size+8 {
		return netstate.GuardKey{}, false
	}
	k := netstate.GuardKey{VIP: nft.ParseAddress(key[:size])}
	if rest := key[size:]; len(rest) > 0 {
		k.Protocol = netstate.Protocol(rest[0])
		k.Port = binary.BigEndian.Uint16(rest[4:])
	}
	return k, true
}

// List returns all entries, or none if the table does not exist. It passes the marks that it finds
// to Marks.Learn.
func (g Guard) List(ctx context.Context) ([]netstate.GuardKey, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	conn, done, err := g.namespace().Session()
	if err != nil {
		return nil, err
	}
	defer done()
	var keys []netstate.GuardKey
	existing := setNames(conn)
	for _, set := range entrySets(Ranges) {
		s := set.describe()
		if s.Interval && existing != nil && !existing[s.Name] {
			continue
		}
		// The library discards the errno of a failed dump, so check for the set first.
		_, err := conn.GetSetByName(s.Table, s.Name)
		if isNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("getting the guard's set %s: %w", s.Name, err)
		}
		elements, err := conn.GetSetElements(s)
		if err != nil {
			return nil, fmt.Errorf("listing the guard's entries: %w", err)
		}
		entries, err := g.entriesOf(set.kind, elements)
		if err != nil {
			return nil, err
		}
		keys = append(keys, entries...)
	}
	return keys, nil
}

// entriesOf returns the entries that the elements of a set represent.
func (g Guard) entriesOf(kind *kind, elements []nftables.SetElement) ([]netstate.GuardKey, error) {
	if kind == restrictedKind {
		return g.listRestricted(elements)
	}
	if kind == limitedKind {
		return g.listLimited(elements)
	}
	var entries []netstate.GuardKey
	for _, e := range elements {
		if k, ok := g.entryOf(kind, e); ok {
			entries = append(entries, k)
		}
	}
	return entries, nil
}

// entryOf returns the entry that an element represents, if any.
func (g Guard) entryOf(kind *kind, e nftables.SetElement) (netstate.GuardKey, bool) {
	k, ok := parsePorts(e)
	if kind.flag != nil {
		*kind.flag(&k) = true
	}
	k.For = parseExtraPort(e.Comment)
	if k.IsExtraPort() && !k.Marked {
		return k, false // The element in the mark map represents both.
	}
	if ok && k.Marked && len(e.Val) == 4 {
		g.Marks.Learn(k, binaryutil.NativeEndian.Uint32(e.Val))
	}
	return k, ok
}

// parseExtraPort returns the port in an extraPortComment, or zero for any other comment.
func parseExtraPort(comment string) netstate.ServicePort {
	var of netstate.ServicePort
	if comment == "" {
		return of
	}
	if _, err := fmt.Sscanf(comment, extraPortComment, &of.Protocol, &of.Number); err != nil {
		return netstate.ServicePort{}
	}
	return of
}

// Read returns those of the entries that exist. It fetches each by its key, so the cost does not
// depend on the size of the sets.
func (g Guard) Read(ctx context.Context, entries iter.Seq[netstate.GuardKey]) (map[netstate.GuardKey]netstate.Present, error) {
	keys := slices.Collect(entries)
	restricted, err := g.readRestrictions(ctx, keys)
	if err != nil {
		return nil, err
	}
	conn, err := g.namespace().Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	existing := map[netstate.GuardKey]netstate.Present{}
	for _, k := range keys {
		if k.Refused != "" {
			if restricted[serviceOf(k)].refuses(k.Refused) {
				existing[k] = netstate.Present{}
			}
			continue
		}
		found, err := g.hasEntry(ctx, conn, k)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", k, err)
		}
		if found {
			existing[k] = netstate.Present{}
		}
	}
	return existing, nil
}

// hasEntry reports whether all elements of an entry exist.
func (g Guard) hasEntry(ctx context.Context, conn *mdnetlink.Conn, k netstate.GuardKey) (bool, error) {
	reply, err := g.getEntry(ctx, conn, setOf(k), k)
	if len(reply) > 0 && k.Limits() {
		intact, err := g.intactLimits([]netstate.GuardKey{k})
		return len(intact) > 0 && limitIn(reply) == k.Limit, err
	}
	if len(reply) > 0 && k.IsExtraPort() {
		reply, err = g.getEntry(ctx, conn, serviceKind.setFor(k), k)
	}
	return len(reply) > 0, err
}
