package guard

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A service with source ranges has one entry per refused address range. A verdict map sends the
// service to a chain with the rules of nft.Family.DropClients. The chain is named after its ranges, so
// all ports of a VirtualServer share it.
//
// A single interval set with an element per port and range would be simpler, but the kernel scans
// the whole set to delete one element (nft_pipapo_remove in nft_set_pipapo.c).

// restrictedSet is the name of the verdict maps, without the family.
const restrictedSet = "restricted"

// refusalPrefix starts the names of those chains.
const refusalPrefix = "refuse-"

// restriction is the chain of a service and the sorted client ranges that it refuses.
type restriction struct {
	chain   string
	clients []netstate.ClientRange
}

// restrictions are keyed by entries with only a VIP, a protocol and a port.
type restrictions map[netstate.GuardKey]restriction

func serviceOf(k netstate.GuardKey) netstate.GuardKey {
	return netstate.GuardKey{VIP: k.VIP, Protocol: k.Protocol, Port: k.Port, EndPort: k.EndPort}
}

// newRestriction returns the zero value if no client is refused. Tenants choose the ranges, so
// the hash in the name has to resist collisions.
func newRestriction(clients []netstate.ClientRange) restriction {
	if len(clients) == 0 {
		return restriction{}
	}
	clients = slices.Compact(slices.Sorted(slices.Values(clients)))
	sum := sha256.Sum256(fmt.Append(nil, clients))
	return restriction{fmt.Sprintf("%s%x", refusalPrefix, sum[:16]), clients}
}

func (r restriction) refuses(clients netstate.ClientRange) bool {
	_, found := slices.BinarySearch(r.clients, clients)
	return found
}

// with applies changes and returns the new restrictions of the affected services.
func (r restrictions) with(changes map[netstate.GuardKey]bool) restrictions {
	clients := map[netstate.GuardKey][]netstate.ClientRange{}
	for k, desired := range changes {
		if k.Refused == "" {
			continue
		}
		service := serviceOf(k)
		if _, seenService := clients[service]; !seenService {
			clients[service] = slices.DeleteFunc(slices.Clone(r[service].clients), func(old netstate.ClientRange) bool {
				entry := service
				entry.Refused = old
				_, changed := changes[entry]
				return changed
			})
		}
		if desired {
			clients[service] = append(clients[service], k.Refused)
		}
	}
	after := make(restrictions, len(clients))
	for service, refused := range clients {
		after[service] = newRestriction(refused)
	}
	return after
}

// queueChains writes the chains of the restrictions. It also rewrites existing ones, because another
// program may have flushed them.
func (r restrictions) queueChains(conn *nftables.Conn) error {
	var chains nft.Table
	written := map[string]bool{"": true}
	for service, next := range r {
		if !written[next.chain] {
			written[next.chain] = true
			chains.AddChain(inetTable(), nft.ChainSpec{Name: next.chain}, nft.FamilyOf(service.VIP).DropClients(next.clients)...)
		}
	}
	return chains.Queue(conn)
}

// writeChains commits the chains before any element refers to them. A packet keeps the generation of rules
// that it started with, but looks up the current elements (nft_do_chain in nf_tables_core.c). It would find
// a chain of the same transaction empty, and be admitted.
func (g Guard) writeChains(r restrictions) error {
	conn, err := g.namespace().Connect()
	if err != nil {
		return err
	}
	if err := r.queueChains(conn); err != nil {
		return err
	}
	return conn.Flush()
}

// queueElements sends the services in after to their new chains.
func (r restrictions) queueElements(conn *nftables.Conn, after restrictions) error {
	remove, add := map[entrySet][]nftables.SetElement{}, map[entrySet][]nftables.SetElement{}
	for service, next := range after {
		set := restrictedKind.setFor(service)
		element := elementOf(service)
		if r[service].chain != "" {
			remove[set] = append(remove[set], element)
		}
		if next.chain == "" {
			continue
		}
		element.VerdictData = nft.ChainSpec{Name: next.chain}.JumpVerdict()
		add[set] = append(add[set], element)
	}
	for _, s := range entrySets(Ranges) {
		if err := nft.QueueElements(conn, s.describe(), remove[s], add[s]); err != nil {
			return err
		}
	}
	return nil
}

// deleteUnused deletes the chains that after replaced. It ignores errors: the kernel refuses while
// another service uses a chain, and a leftover chain is harmless.
func (r restrictions) deleteUnused(conn *nftables.Conn, after restrictions) {
	unused := map[string]bool{}
	for _, old := range r {
		unused[old.chain] = true
	}
	for _, next := range after {
		delete(unused, next.chain)
	}
	delete(unused, "")
	for name := range unused {
		conn.DelChain(&nftables.Chain{Table: inetTable(), Name: name})
		_ = conn.Flush()
	}
}

// readRestrictions reads the current restrictions of the services whose entries have a refused
// range.
func (g Guard) readRestrictions(ctx context.Context, entries []netstate.GuardKey) (restrictions, error) {
	found := restrictions{}
	for _, k := range entries {
		if k.Refused != "" {
			found[serviceOf(k)] = restriction{}
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	conn, err := g.namespace().Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	for service := range found {
		reply, err := g.getEntry(ctx, conn, restrictedKind.setFor(service), service)
		if err != nil {
			return nil, fmt.Errorf("reading the source ranges of %s: %w", service, err)
		}
		found[service] = restriction{chain: chainOfVerdict(elementField(reply, unix.NFTA_SET_ELEM_DATA, unix.NFTA_DATA_VERDICT))}
	}
	return found, g.readChains(found)
}

// listRestricted returns the entries that the elements of a verdict map represent.
func (g Guard) listRestricted(elements []nftables.SetElement) ([]netstate.GuardKey, error) {
	found := restrictions{}
	for _, e := range elements {
		if service, ok := parsePorts(e); ok {
			found[service] = restriction{chain: chainOfVerdict(e.Val)}
		}
	}
	if err := g.readChains(found); err != nil {
		return nil, err
	}
	var entries []netstate.GuardKey
	for entry, r := range found {
		for _, entry.Refused = range r.clients {
			entries = append(entries, entry)
		}
	}
	return entries, nil
}

// readChains fills in the clients that each chain refuses.
func (g Guard) readChains(found restrictions) error {
	conn, err := g.namespace().Connect()
	if err != nil {
		return err
	}
	chains := map[string][]netstate.ClientRange{"": nil}
	for _, service := range slices.Collect(maps.Keys(found)) {
		name := found[service].chain
		if _, read := chains[name]; !read {
			rules, err := conn.GetRules(inetTable(), &nftables.Chain{Table: inetTable(), Name: name})
			if err != nil {
				return fmt.Errorf("reading the guard's chain %s: %w", name, err)
			}
			chains[name] = nft.DroppedClients(rules)
		}
		found[service] = restriction{name, chains[name]}
	}
	return nil
}

func chainOfVerdict(verdict []byte) string {
	return unix.ByteSliceToString(nft.Attribute(verdict, unix.NFTA_VERDICT_CHAIN))
}

// checkSourceRanges jumps to the chain of the packet's service, if it has source ranges.
func checkSourceRanges(f nft.Family) nft.Expr {
	return f.Service().VerdictMap(restrictedSet + f.Version)
}
