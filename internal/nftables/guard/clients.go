package guard

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A service with source ranges has an entry for each range of addresses that is refused. A verdict
// map leads from the service to a chain with one rule for each range. The chain is named after its
// ranges, so all ports of a VirtualServer share it.
//
// A set of intervals with an element for each port and range would be simpler, but the kernel
// scans all of such a set to delete one element (nft_pipapo_remove of nft_set_pipapo.c).

// restrictedSet is the name of the verdict maps, without the family.
const restrictedSet = "restricted"

// restriction is the chain of a service, and the clients that it refuses, in order.
type restriction struct {
	chain   string
	clients []netstate.Clients
}

// restrictions are keyed by entries with only a VIP, a protocol and a port.
type restrictions map[netstate.GuardKey]restriction

func serviceOf(k netstate.GuardKey) netstate.GuardKey {
	return netstate.GuardKey{VIP: k.VIP, Protocol: k.Protocol, Port: k.Port}
}

// newRestriction returns the zero value if no client is refused. Tenants choose the ranges, so
// the hash in the name has to resist collisions.
func newRestriction(clients []netstate.Clients) restriction {
	if len(clients) == 0 {
		return restriction{}
	}
	clients = slices.Compact(slices.Sorted(slices.Values(clients)))
	sum := sha256.Sum256(fmt.Append(nil, clients))
	return restriction{fmt.Sprintf("refuse-%x", sum[:16]), clients}
}

func (r restriction) refuses(clients netstate.Clients) bool {
	_, found := slices.BinarySearch(r.clients, clients)
	return found
}

// with returns the restrictions of the services that have a change, after the changes.
func (r restrictions) with(changes map[netstate.GuardKey]bool) restrictions {
	clients := map[netstate.GuardKey][]netstate.Clients{}
	for k, wanted := range changes {
		if k.Refused == "" {
			continue
		}
		service := serviceOf(k)
		if _, begun := clients[service]; !begun {
			clients[service] = slices.DeleteFunc(slices.Clone(r[service].clients), func(old netstate.Clients) bool {
				entry := service
				entry.Refused = old
				_, changed := changes[entry]
				return changed
			})
		}
		if wanted {
			clients[service] = append(clients[service], k.Refused)
		}
	}
	after := make(restrictions, len(clients))
	for service, refused := range clients {
		after[service] = newRestriction(refused)
	}
	return after
}

// queue replaces the restrictions of the services in after. It rewrites a chain that exists, since
// somebody may have flushed it.
func (r restrictions) queue(conn *nftables.Conn, after restrictions) error {
	written := map[string]bool{}
	leave, come := map[string][]nftables.SetElement{}, map[string][]nftables.SetElement{}
	for service, next := range after {
		f := nft.FamilyOf(service.VIP)
		if r[service].chain != "" {
			leave[f.Name] = append(leave[f.Name], nftables.SetElement{Key: nft.ElementKey(service)})
		}
		if next.chain == "" {
			continue
		}
		come[f.Name] = append(come[f.Name], nftables.SetElement{
			Key: nft.ElementKey(service), VerdictData: &expr.Verdict{Kind: expr.VerdictJump, Chain: next.chain},
		})
		if !written[next.chain] {
			written[next.chain] = true
			chain := conn.AddChain(&nftables.Chain{Table: inetTable(), Name: next.chain})
			conn.FlushChain(chain)
			for _, exprs := range f.Refuse(next.clients) {
				conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: exprs})
			}
		}
	}
	for _, f := range nft.Families {
		if err := nft.Change(conn, entrySet(restrictedSet+f.Name), leave[f.Name], come[f.Name]); err != nil {
			return err
		}
	}
	return nil
}

// deleteUnused deletes the chains that after has replaced. The kernel refuses that while another
// service uses a chain, and a chain that stays does no harm, so errors are ignored.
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

// readRestrictions returns the restrictions of the services that the entries refuse clients of.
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
	conn, err := mdnetlink.Dial(unix.NETLINK_NETFILTER, &mdnetlink.Config{NetNS: g.NetNS})
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	for service := range found {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := conn.SetDeadline(time.Now().Add(g.Timeout)); err != nil {
			return nil, fmt.Errorf("setting the timeout of nftables: %w", err)
		}
		answer, err := getElement(conn, restrictedSet+nft.FamilyOf(service.VIP).Name, nft.ElementKey(service))
		if err != nil {
			return nil, fmt.Errorf("reading the source ranges of %s: %w", service, err)
		}
		found[service] = restriction{chain: chainOfElement(answer)}
	}
	return found, g.readChains(found)
}

// listRestricted returns the entries that the elements of a verdict map stand for.
func (g Guard) listRestricted(elements []nftables.SetElement) ([]netstate.GuardKey, error) {
	found := restrictions{}
	for _, e := range elements {
		if service, ok := parseElement(e.Key); ok {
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
	chains := map[string][]netstate.Clients{"": nil}
	for _, service := range slices.Collect(maps.Keys(found)) {
		name := found[service].chain
		if _, read := chains[name]; !read {
			rules, err := conn.GetRules(inetTable(), &nftables.Chain{Table: inetTable(), Name: name})
			if err != nil {
				return fmt.Errorf("reading the guard's chain %s: %w", name, err)
			}
			chains[name] = refusedBy(rules)
		}
		found[service] = restriction{name, chains[name]}
	}
	return nil
}

// refusedBy is the reverse of refuse. The clients are in order.
func refusedBy(rules []*nftables.Rule) []netstate.Clients {
	var clients []netstate.Clients
	for _, r := range rules {
		for _, e := range r.Exprs {
			if within, ok := e.(*expr.Range); ok {
				clients = append(clients, netstate.ClientsFrom(nft.AddressIn(within.FromData), nft.AddressIn(within.ToData)))
			}
		}
	}
	slices.Sort(clients)
	return clients
}

// chainOfElement returns the chain of the first element of an answer, or "".
func chainOfElement(answer []mdnetlink.Message) (chain string) {
	for _, message := range answer {
		if len(message.Data) < 4 {
			continue
		}
		data := message.Data[4:] // behind struct nfgenmsg
		for _, kind := range []uint16{unix.NFTA_SET_ELEM_LIST_ELEMENTS, unix.NFTA_LIST_ELEM, unix.NFTA_SET_ELEM_DATA, unix.NFTA_DATA_VERDICT} {
			data = attribute(data, kind)
		}
		return chainOfVerdict(data)
	}
	return ""
}

func chainOfVerdict(verdict []byte) string {
	return unix.ByteSliceToString(attribute(verdict, unix.NFTA_VERDICT_CHAIN))
}

// attribute returns the value of the first netlink attribute of a type, or nil.
func attribute(data []byte, kind uint16) []byte {
	attributes, err := mdnetlink.NewAttributeDecoder(data)
	for err == nil && attributes.Next() {
		if attributes.Type() == kind {
			return attributes.Bytes()
		}
	}
	return nil
}

// checkClient jumps to the chain of the packet's service, if it has source ranges.
func checkClient(f nft.Family) []expr.Any {
	load := f.IsService()
	return append(load[:len(load)-1], &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: restrictedSet + f.Name,
	})
}
