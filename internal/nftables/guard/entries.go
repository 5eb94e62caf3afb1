package guard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// ErrGone means that an entry cannot be added because the table is not there, as after
// somebody flushed the ruleset: call Ensure first.
var ErrGone = errors.New("the guard's table is gone")

// Change adds and deletes entries, all of them in one transaction, or none. A
// transaction costs the kernel a grace period of RCU, however many entries it has, so
// whoever has many changes should hand them over together. Of changes to one entry the
// last counts. Adding what is there and deleting what is gone are done already.
func (g Guard) Change(ctx context.Context, changes ...netstate.GuardChange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	wanted := map[netstate.GuardKey]bool{}
	for _, c := range changes {
		wanted[c.Entry] = c.Verb != netstate.Del
	}
	err := g.write(ctx, wanted)
	if !nft.IsErrno(err, unix.ENOENT) {
		return err
	}
	// One that is to be deleted is gone, or the whole table.
	there, err := g.Read(ctx, maps.Keys(wanted))
	if err != nil {
		return err
	}
	maps.DeleteFunc(wanted, func(k netstate.GuardKey, wants bool) bool {
		_, found := there[k]
		return !wants && !found
	})
	if err = g.write(ctx, wanted); nft.IsErrno(err, unix.ENOENT) {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return err
}

// write makes entries be there (true) or not (false), in one transaction.
func (g Guard) write(ctx context.Context, wanted map[netstate.GuardKey]bool) error {
	before, err := g.readRestrictions(ctx, slices.Collect(maps.Keys(wanted)))
	if err != nil {
		return err
	}
	type elements struct{ leave, come []nftables.SetElement }
	of := map[string]*elements{}
	for k, wants := range wanted {
		for name, element := range g.elements(k) {
			if of[name] == nil {
				of[name] = &elements{}
			}
			if wants {
				of[name].come = append(of[name].come, element)
			} else {
				of[name].leave = append(of[name].leave, element)
			}
		}
	}
	conn, err := g.namespace().Connect()
	if err != nil {
		return err
	}
	for name, e := range of {
		if err := nft.Change(conn, entrySet(name), e.leave, e.come); err != nil {
			return err
		}
	}
	after := before.with(wanted)
	if err := before.queue(conn, after); err != nil {
		return err
	}
	if err := conn.Flush(); err != nil {
		return err
	}
	before.deleteUnused(conn, after)
	return nil
}

// setOf names the set that holds an entry.
func setOf(k netstate.GuardKey) string {
	name := "vips"
	switch {
	case k.Marked:
		name = "marks"
	case k.Proxied:
		name = "proxied"
	case k.Internal:
		name = "internal"
	case k.Protocol != 0 || k.Port != 0:
		name = "services"
	}
	if k.VIP.Is4() {
		return name + "4"
	}
	return name + "6"
}

// element is an entry as an element of its set.
func (g Guard) element(k netstate.GuardKey) nftables.SetElement {
	element := nftables.SetElement{Key: nft.ElementKey(k)}
	if k.Marked {
		element.Val = binaryutil.NativeEndian.PutUint32(g.Marks.Mark(k))
	}
	return element
}

// furtherComment is on both elements of a further port. Nothing else tells which of the ports
// with one mark names the service.
const furtherComment = "for protocol %d port %d"

// elements yields the elements of an entry by the names of their sets. A further port has two:
// one marks it, one lets it through. Refused clients have none: see restrictions.
func (g Guard) elements(k netstate.GuardKey) iter.Seq2[string, nftables.SetElement] {
	return func(yield func(string, nftables.SetElement) bool) {
		if k.Refused != "" {
			return
		}
		element := g.element(k)
		if k.Further() {
			element.Comment = fmt.Sprintf(furtherComment, k.For.Protocol, k.For.Number)
		}
		if yield(setOf(k), element) && k.Further() {
			yield("services"+nft.FamilyOf(k.VIP).Name, nftables.SetElement{Key: element.Key, Comment: element.Comment})
		}
	}
}

// put adds an element to a set.
func put(t *nft.Table, name string, element nftables.SetElement) {
	for i, s := range t.Sets {
		if s.Set.Name == name {
			t.Sets[i].Elements = append(s.Elements, element)
		}
	}
}

// parseElement is the reverse; false for a key of another length.
func parseElement(key []byte) (netstate.GuardKey, bool) {
	size := 16
	if len(key) == 4 || len(key) == 12 {
		size = 4
	}
	if len(key) != size && len(key) != size+8 {
		return netstate.GuardKey{}, false
	}
	k := netstate.GuardKey{VIP: nft.AddressIn(key[:size])}
	if rest := key[size:]; len(rest) > 0 {
		k.Protocol = netstate.Protocol(rest[0])
		k.Port = binary.BigEndian.Uint16(rest[4:])
	}
	return k, true
}

// List reads all entries; none if there is no table. Marks that it finds are told to
// Marks.
func (g Guard) List(ctx context.Context) ([]netstate.GuardKey, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	conn, err := g.namespace().Connect()
	if err != nil {
		return nil, err
	}
	var keys []netstate.GuardKey
	for name := range entrySets {
		s := entrySet(name)
		// Asked first because the library keeps no errno of a dump.
		_, err := conn.GetSetByName(s.Table, s.Name)
		// EINVAL is what nfnetlink.c says of a subsystem that is not there.
		if err != nil && (errors.Is(nft.OrNoNftables(err), nft.ErrNoNftables) || nft.IsErrno(err, unix.EINVAL)) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("looking for the guard's set %s: %w", s.Name, err)
		}
		elements, err := conn.GetSetElements(s)
		if err != nil {
			return nil, fmt.Errorf("listing the guard's entries: %w", err)
		}
		entries, err := g.entriesOf(s, elements)
		if err != nil {
			return nil, err
		}
		keys = append(keys, entries...)
	}
	return keys, nil
}

// entriesOf returns the entries that the elements of a set stand for.
func (g Guard) entriesOf(s *nftables.Set, elements []nftables.SetElement) ([]netstate.GuardKey, error) {
	if strings.HasPrefix(s.Name, restrictedSet) {
		return g.listRestricted(elements)
	}
	var entries []netstate.GuardKey
	for _, e := range elements {
		if k, ok := g.entryOf(s, e); ok {
			entries = append(entries, k)
		}
	}
	return entries, nil
}

// entryOf returns the entry that an element of a set is; false if it is none.
func (g Guard) entryOf(s *nftables.Set, e nftables.SetElement) (netstate.GuardKey, bool) {
	k, ok := parseElement(e.Key)
	k.Proxied, k.Internal = strings.HasPrefix(s.Name, "proxied"), strings.HasPrefix(s.Name, "internal")
	if k.For = furtherIn(e.Comment); k.Further() && !s.IsMap {
		return k, false // The element that marks stands for both.
	}
	if k.Marked = s.IsMap; ok && k.Marked && len(e.Val) == 4 {
		g.Marks.Learn(k, binaryutil.NativeEndian.Uint32(e.Val))
	}
	return k, ok
}

// furtherIn returns the port that a furtherComment names; zero for any other comment.
func furtherIn(comment string) netstate.ServicePort {
	var of netstate.ServicePort
	if comment == "" {
		return of
	}
	if _, err := fmt.Sscanf(comment, furtherComment, &of.Protocol, &of.Number); err != nil {
		return netstate.ServicePort{}
	}
	return of
}

// Read returns those of the entries that the table has. It asks for each by its key:
// the cost does not depend on the size of the sets.
func (g Guard) Read(ctx context.Context, entries iter.Seq[netstate.GuardKey]) (map[netstate.GuardKey]netstate.Present, error) {
	keys := slices.Collect(entries)
	restricted, err := g.readRestrictions(ctx, keys)
	if err != nil {
		return nil, err
	}
	conn, err := mdnetlink.Dial(unix.NETLINK_NETFILTER, &mdnetlink.Config{NetNS: g.NetNS})
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	there := map[netstate.GuardKey]netstate.Present{}
	for _, k := range keys {
		if k.Refused != "" {
			if restricted[serviceOf(k)].refuses(k.Refused) {
				there[k] = netstate.Present{}
			}
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		// For each answer by itself: there may be very many.
		if err := conn.SetDeadline(time.Now().Add(g.Timeout)); err != nil {
			return nil, fmt.Errorf("limiting nftables' time: %w", err)
		}
		found, err := hasEntry(conn, k)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", k, err)
		}
		if found {
			there[k] = netstate.Present{}
		}
	}
	return there, nil
}

// hasEntry reports whether the sets have the elements of an entry.
func hasEntry(conn *mdnetlink.Conn, k netstate.GuardKey) (bool, error) {
	answer, err := getElement(conn, setOf(k), nft.ElementKey(k))
	if len(answer) > 0 && k.Further() {
		answer, err = getElement(conn, setOf(serviceOf(k)), nft.ElementKey(k))
	}
	return len(answer) > 0, err
}

// getElement asks for one element of a set (NFT_MSG_GETSETELEM with a key,
// linux/netfilter/nf_tables.h), which the nftables library does not do. The answer is empty
// if there is no such element.
func getElement(conn *mdnetlink.Conn, set string, key []byte) ([]mdnetlink.Message, error) {
	attributes := mdnetlink.NewAttributeEncoder()
	attributes.String(unix.NFTA_SET_ELEM_LIST_TABLE, tableName)
	attributes.String(unix.NFTA_SET_ELEM_LIST_SET, set)
	attributes.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(list *mdnetlink.AttributeEncoder) error {
		list.Nested(unix.NFTA_LIST_ELEM, func(element *mdnetlink.AttributeEncoder) error {
			element.Nested(unix.NFTA_SET_ELEM_KEY, func(data *mdnetlink.AttributeEncoder) error {
				data.Bytes(unix.NFTA_DATA_VALUE, key)
				return nil
			})
			return nil
		})
		return nil
	})
	data, err := attributes.Encode()
	if err != nil {
		return nil, err
	}
	const header = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETSETELEM
	answer, err := conn.Execute(mdnetlink.Message{
		Header: mdnetlink.Header{Type: header, Flags: mdnetlink.Request},
		// struct nfgenmsg: family, version, resource id.
		Data: append([]byte{unix.NFPROTO_INET, unix.NFNETLINK_V0, 0, 0}, data...),
	})
	// EINVAL is the answer of a kernel without nf_tables.
	if nft.IsErrno(err, unix.ENOENT, unix.EINVAL) || (err != nil && errors.Is(nft.OrNoNftables(err), nft.ErrNoNftables)) {
		return nil, nil
	}
	return answer, err
}
