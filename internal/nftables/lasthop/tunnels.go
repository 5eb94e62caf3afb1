package lasthop

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// tunnelTableName is the table of TunnelFilter. The agent writes it, on nodes that may have no guard.
const tunnelTableName = "lvs-operator-tunnels"

var (
	// After IPv4 has reassembled the outer packet, and before a tunnel device takes it. Connection
	// tracking, which LastHop turns on, has reassembled IPv6 by then.
	tunnelOuter = nft.Place{Name: "outer", Hook: nftables.ChainHookInput, Priority: -300}
	// Before the guard and LastHop see the inner packet.
	tunnelInner = nft.Place{Name: "inner", Hook: nftables.ChainHookPrerouting, Priority: -350}
)

// TunnelFilter restricts what one network namespace decapsulates. A tunnel device without a remote
// address accepts any inner packet from any sender.
type TunnelFilter struct {
	// NetNS is an open network namespace; 0 is the process's own.
	NetNS int
	// Timeout is how long the kernel may take for one exchange.
	Timeout time.Duration
}

// TunnelRules are the contents of a TunnelFilter.
type TunnelRules struct {
	// VIPs are accepted as inner destinations only from Directors.
	VIPs []netip.Addr
	// Directors are all addresses of all directors. If there is none, the addresses that the
	// filter has stay: a list that is empty by mistake must not cut the node off.
	Directors []netip.Addr
	// Exclusive are the tunnel devices that no other program uses. They accept nothing but VIPs.
	Exclusive []string
}

func tunnelTable() *nftables.Table {
	return &nftables.Table{Name: tunnelTableName, Family: nftables.TableFamilyINet}
}

// Set makes the filter match the rules, in one transaction. It writes nothing if it does already.
func (f TunnelFilter) Set(ctx context.Context, rules TunnelRules) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	g := nft.Namespace{NetNS: f.NetNS, Timeout: f.Timeout}
	if !g.HasNFTables() {
		return fmt.Errorf("filtering tunnels: %w: the module %s is missing", nft.ErrNoNftables, nft.ModuleNFTables)
	}
	conn, err := g.Connect()
	if err != nil {
		return err
	}
	t := rules.describe()
	if hasRules, hasElements := t.HasRules(conn), t.Compare(conn); hasRules && hasElements {
		return nil
	}
	conn.AddTable(tunnelTable())
	if err := t.Build(conn); err != nil {
		return fmt.Errorf("filtering tunnels: %w", err)
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("filtering tunnels: %w", nft.OrNoNftables(err))
	}
	return nil
}

// Remove deletes the filter, if there is one.
func (f TunnelFilter) Remove(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	conn, err := nft.Namespace{NetNS: f.NetNS, Timeout: f.Timeout}.Connect()
	if err != nil {
		return err
	}
	// Most nodes never have the table, and a transaction that fails costs a grace period of RCU.
	if _, err := conn.GetSetByName(tunnelTable(), exclusiveSet); nft.IsErrno(err, unix.ENOENT, unix.EINVAL, unix.EPROTONOSUPPORT) {
		return nil
	}
	conn.DelTable(tunnelTable())
	if err := conn.Flush(); err != nil && !nft.IsErrno(err, unix.ENOENT) {
		return fmt.Errorf("removing the filter of tunnels: %w", err)
	}
	return nil
}

const exclusiveSet = "exclusive"

func (r TunnelRules) describe() nft.Table {
	exclusive := nft.Set{Replaced: true, Set: &nftables.Set{Table: tunnelTable(), Name: exclusiveSet, KeyType: nftables.TypeIFName}}
	for _, device := range r.Exclusive {
		exclusive.Elements = append(exclusive.Elements, nftables.SetElement{Key: nft.InterfaceName(device)})
	}
	t := nft.Table{Sets: []nft.Set{exclusive}}
	outer, inner := tunnelOuter.In(tunnelTable()), tunnelInner.In(tunnelTable())
	for _, f := range nft.Families {
		directors := addressSet(f, "directors", r.Directors)
		directors.Replaced = len(r.Directors) > 0
		t.Sets = append(t.Sets, addressSet(f, "vips", r.VIPs), directors)
		outer.Rules = append(outer.Rules, nft.Rule{Comment: "from a director, IPv" + f.Name, Exprs: nft.Concat(
			// The source of a packet that was itself encapsulated has passed no router's filter.
			f.Is(), deviceTypeIsNot(unix.ARPHRD_TUNNEL), deviceTypeIsNot(unix.ARPHRD_TUNNEL6),
			[]expr.Any{f.Address(f.Source), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: directors.Set.Name}}, nft.Accept(),
		)})
		inner.Rules = append(inner.Rules, nft.Rule{Comment: "no VIP inside, IPv" + f.Name, Exprs: nft.Concat(nft.InterfaceIn(exclusiveSet), f.Is(), f.IsNoVIP(f.Dest), nft.Drop())})
	}
	for _, f := range nft.Families {
		outer.Rules = append(outer.Rules, nft.Rule{Comment: "a VIP inside from another sender, IPv" + f.Name, Exprs: nft.Concat(encapsulatesVIP(f), nft.Drop())})
	}
	t.Chains = []nft.Chain{outer, inner}
	for i := range t.Sets {
		t.Sets[i].Set.ID = uint32(i + 1)
	}
	return t
}

// addressSet returns a set of the filter with the addresses of one family.
func addressSet(f nft.Family, name string, addresses []netip.Addr) nft.Set {
	s := nft.Set{Replaced: true, Set: &nftables.Set{Table: tunnelTable(), Name: name + f.Name, KeyType: f.AddressType, KeyByteOrder: binaryutil.BigEndian}}
	for _, addr := range addresses {
		if f.Has(addr) {
			s.Elements = append(s.Elements, nftables.SetElement{Key: addr.AsSlice()})
		}
	}
	return s
}

// encapsulatesVIP matches outer packets of either family whose payload is a packet of this family for a VIP.
func encapsulatesVIP(f nft.Family) []expr.Any {
	protocol := byte(unix.IPPROTO_IPIP)
	if f.NFProto == unix.NFPROTO_IPV6 {
		protocol = unix.IPPROTO_IPV6
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{protocol}},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: f.Dest, Len: f.Size, DestRegister: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "vips" + f.Name},
	}
}

func deviceTypeIsNot(device uint16) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFTYPE, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint16(device)},
	}
}
