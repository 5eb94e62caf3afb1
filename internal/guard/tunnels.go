package guard

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// tunnelTableName is the table of TunnelFilter. The agent writes it, on nodes that may have no guard.
const tunnelTableName = "lvs-operator-tunnels"

var (
	// After IPv4 has reassembled the outer packet, and before a tunnel device takes it. Connection
	// tracking, which LastHop turns on, has reassembled IPv6 by then.
	tunnelOuter = place{name: "outer", hook: nftables.ChainHookInput, priority: -300}
	// Before the guard and LastHop see the inner packet.
	tunnelInner = place{name: "inner", hook: nftables.ChainHookPrerouting, priority: -350}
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
	g := Guard{NetNS: f.NetNS, Timeout: f.Timeout}
	if !g.hasNFTables() {
		return fmt.Errorf("filtering tunnels: %w: the module %s is missing", ErrNoNftables, ModuleNFTables)
	}
	conn, err := g.connect()
	if err != nil {
		return err
	}
	t := rules.describe()
	if hasRules, hasElements := t.hasRules(conn), t.compare(conn); hasRules && hasElements {
		return nil
	}
	conn.AddTable(tunnelTable())
	if err := t.build(conn); err != nil {
		return fmt.Errorf("filtering tunnels: %w", err)
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("filtering tunnels: %w", orNoNftables(err))
	}
	return nil
}

// Remove deletes the filter, if there is one.
func (f TunnelFilter) Remove(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	conn, err := Guard{NetNS: f.NetNS, Timeout: f.Timeout}.connect()
	if err != nil {
		return err
	}
	// Most nodes never have the table, and a transaction that fails costs a grace period of RCU.
	if _, err := conn.GetSetByName(tunnelTable(), exclusiveSet); isErrno(err, unix.ENOENT, unix.EINVAL, unix.EPROTONOSUPPORT) {
		return nil
	}
	conn.DelTable(tunnelTable())
	if err := conn.Flush(); err != nil && !isErrno(err, unix.ENOENT) {
		return fmt.Errorf("removing the filter of tunnels: %w", err)
	}
	return nil
}

const exclusiveSet = "exclusive"

func (r TunnelRules) describe() table {
	exclusive := set{replaced: true, set: &nftables.Set{Table: tunnelTable(), Name: exclusiveSet, KeyType: nftables.TypeIFName}}
	for _, device := range r.Exclusive {
		exclusive.elements = append(exclusive.elements, nftables.SetElement{Key: interfaceName(device)})
	}
	t := table{sets: []set{exclusive}}
	outer, inner := tunnelOuter.in(tunnelTable()), tunnelInner.in(tunnelTable())
	for _, f := range families {
		directors := f.addressSet("directors", r.Directors)
		directors.replaced = len(r.Directors) > 0
		t.sets = append(t.sets, f.addressSet("vips", r.VIPs), directors)
		outer.rules = append(outer.rules, rule{"from a director, IPv" + f.name, concat(
			// The source of a packet that was itself encapsulated has passed no router's filter.
			f.is(), deviceTypeIsNot(unix.ARPHRD_TUNNEL), deviceTypeIsNot(unix.ARPHRD_TUNNEL6),
			[]expr.Any{f.address(f.source), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: directors.set.Name}}, accept(),
		)})
		inner.rules = append(inner.rules, rule{"no VIP inside, IPv" + f.name, concat(interfaceIn(exclusiveSet), f.is(), f.isNoVIP(f.dest), drop())})
	}
	for _, f := range families {
		outer.rules = append(outer.rules, rule{"a VIP inside from another sender, IPv" + f.name, concat(f.encapsulatesVIP(), drop())})
	}
	t.chains = []chain{outer, inner}
	for i := range t.sets {
		t.sets[i].set.ID = uint32(i + 1)
	}
	return t
}

// addressSet returns a set of the filter with the addresses of one family.
func (f family) addressSet(name string, addresses []netip.Addr) set {
	s := set{replaced: true, set: &nftables.Set{Table: tunnelTable(), Name: name + f.name, KeyType: f.addressType, KeyByteOrder: binaryutil.BigEndian}}
	for _, addr := range addresses {
		if f.has(addr) {
			s.elements = append(s.elements, nftables.SetElement{Key: addr.AsSlice()})
		}
	}
	return s
}

// encapsulatesVIP matches outer packets of either family whose payload is a packet of this family for a VIP.
func (f family) encapsulatesVIP() []expr.Any {
	protocol := byte(unix.IPPROTO_IPIP)
	if f.nfproto == unix.NFPROTO_IPV6 {
		protocol = unix.IPPROTO_IPV6
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{protocol}},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: f.dest, Len: f.size, DestRegister: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "vips" + f.name},
	}
}

func deviceTypeIsNot(device uint16) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFTYPE, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint16(device)},
	}
}
