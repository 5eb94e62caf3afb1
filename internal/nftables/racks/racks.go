// Package racks addresses the tunnels between racks. IPVS tunnels to a node's delivery address, so that
// the hash tables of all racks are equal, and one rule replaces that address with the node's own.
package racks

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// TableName is the name of the table, which exists only in a pool with racks.
const TableName = "lvs-operator-racks"

// The guard and connection tracking must see the node's address. The chain's type routes the packet again.
var output = nft.ChainSpec{Name: "output", Hook: nftables.ChainHookOutput, Priority: -350, Type: nftables.ChainTypeRoute}

// Tunnels is the table of one network namespace.
type Tunnels nft.Namespace

func table() *nftables.Table {
	return &nftables.Table{Name: TableName, Family: nftables.TableFamilyINet}
}

func nodeMap(f nft.Family) *nftables.Set {
	return f.NewMap(table(), "nodes", f.AddressType, f.AddressType)
}

// Set maps delivery addresses to the nodes' own. It removes other entries only if the map is complete.
func (t Tunnels) Set(nodes map[netip.Addr]netip.Addr, complete bool) error {
	desired := nft.NewTable(table())
	chain := output.In(table())
	for _, f := range nft.Families {
		set := nft.Set{Set: nodeMap(f), Exclusive: true}
		if !complete {
			var err error
			if set.Elements, err = t.others(f, nodes); err != nil {
				return fmt.Errorf("reading the tunnels to other racks: %w", err)
			}
		}
		for delivery, node := range nodes {
			if f.Contains(delivery) {
				set.Elements = append(set.Elements, nftables.SetElement{Key: delivery.AsSlice(), Val: node.AsSlice()})
			}
		}
		desired.Sets = append(desired.Sets, set)
		chain.Add(f.Rule("to a node in another rack", f.IsEncapsulated(), f.Readdress(f.Daddr().Map(set.Set.Name))))
	}
	desired.Chains = append(desired.Chains, chain)
	if err := nft.Namespace(t).Ensure(desired); err != nil {
		return fmt.Errorf("addressing the tunnels to other racks: %w", nft.WrapUnsupported(err))
	}
	return nil
}

// others returns the entries in the kernel that are not among nodes.
func (t Tunnels) others(f nft.Family, nodes map[netip.Addr]netip.Addr) ([]nftables.SetElement, error) {
	conn, err := nft.Namespace(t).Connect()
	if err != nil {
		return nil, err
	}
	if found, err := nft.FindSet(conn, nodeMap(f)); !found {
		return nil, err
	}
	have, err := conn.GetSetElements(nodeMap(f))
	return slices.DeleteFunc(have, func(e nftables.SetElement) bool { return nodes[nft.ParseAddress(e.Key)].IsValid() }), err
}

// Remove deletes the table, if there is one.
func (t Tunnels) Remove() error { return nft.Namespace(t).DeleteTableOf(nodeMap(nft.IPv4)) }
