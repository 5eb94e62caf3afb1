package nft

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Module is the name of an optional kernel module or configuration option that nftables rules need.
type Module string

// The modules that the guard and the last hop use.
const (
	ModuleNFTables  Module = "nf_tables"
	ModuleConntrack Module = "nft_ct"
	ModuleZones     Module = "CONFIG_NF_CONNTRACK_ZONES"
	ModuleFib       Module = "nft_fib_inet"
	ModuleNAT       Module = "nft_nat"
	ModuleNATChains Module = "nft_chain_nat"
	ModuleMasq      Module = "nft_masq"
	ModuleSocket    Module = "nft_socket"
	ModuleDup4      Module = "nft_dup_ipv4"
	ModuleDup6      Module = "nft_dup_ipv6"
	ModuleNumgen    Module = "nft_numgen"
	ModuleHash      Module = "nft_hash"
	ModuleReject    Module = "nft_reject_inet"
	// ModuleHeaderWrites is built in, but Linux 7.2 denies it outside the initial user namespace.
	ModuleHeaderWrites Module = "nft_payload_set"
)

// Modules is a set of modules.
type Modules []Module

// HasAny reports whether the set contains at least one of the modules.
func (m Modules) HasAny(modules ...Module) bool {
	return slices.ContainsFunc(modules, func(module Module) bool { return slices.Contains(m, module) })
}

// Feature describes what does not work without the module.
func (m Module) Feature() string {
	for _, p := range probes() {
		if p.module == m {
			return p.feature
		}
	}
	return ""
}

// probe is a minimal transaction that uses one module.
type probe struct {
	module Module
	// needs is a prerequisite of the probe. If it is missing, only the prerequisite is reported.
	needs   Module
	feature string
	queue   func(*nftables.Conn) error
}

const (
	localClientsImpact = "pods and processes of this node cannot connect to VIPs reliably"
	dupImpact          = "connections that this director does not know are reset after a takeover, " +
		"and pods do not connect from the VIPs that it announces"
	// LastHopImpact describes what a node loses without the table of package lasthop.
	LastHopImpact = "the node forwards nothing to its pods by the method Node"
)

// probes returns the probe of each module. Prerequisites come first.
func probes() []probe {
	inet := nftables.TableFamilyINet
	return []probe{
		{
			ModuleNFTables, "", "the guard: a director serves no VIP unless its pool has guard: Disabled, and " + LastHopImpact,
			probeRule(inet, Counter()),
		},
		{ModuleConntrack, ModuleNFTables, "untracked forwarding: the node's NAT and firewall rules apply to packets for VIPs, " +
			localClientsImpact + ", and " + LastHopImpact, probeRule(inet, NoTrack())},
		{ModuleZones, ModuleConntrack, "local clients: " + localClientsImpact + ", and " + LastHopImpact, probeRule(inet, Retrack())},
		{ModuleFib, ModuleNFTables, "route lookups: packets that claim an address of the node as their source are not dropped, " +
			localClientsImpact + ", and packets for a pod that is gone return to the director", probeRule(inet, SourceIsLocal())},
		{ModuleNAT, ModuleNFTables, "address translation: " + localClientsImpact + ", and " + LastHopImpact, probeRule(inet, IPv4.IdentityDNAT())},
		{ModuleNATChains, ModuleNFTables, "address translation: " + localClientsImpact + ", and " + LastHopImpact, probeNATChain},
		{ModuleMasq, ModuleNFTables, "masquerading: processes of this node must bind an address to connect to an IPv6 VIP, " +
			"and a pod cannot reach itself through a VIP", probeRule(inet, Masquerade())},
		{ModuleSocket, ModuleNFTables, "socket lookups: connections are reset while another program has deleted their IPVS service, " +
			"and those of services with firewall marks may not survive a takeover", probeRule(inet, SocketIsWildcard())},
		{ModuleDup4, ModuleNFTables, "the relay and egress for IPv4: " + dupImpact, probeDup(IPv4)},
		{ModuleDup6, ModuleNFTables, "the relay and egress for IPv6: " + dupImpact, probeDup(IPv6)},
		{
			ModuleNumgen, ModuleNFTables, "round robin among the pods of this node: a hash of the client's address chooses the pod",
			probeRule(inet, RoundRobin(2).number.Exists()),
		},
		{
			ModuleHash, ModuleNFTables, "persistence among the pods of this node: a client stays with the node, but not with one pod",
			probeRule(inet, Hash(IPv4.Saddr(), 2, 0).number.Exists()),
		},
		{
			ModuleReject, ModuleNFTables, "resets: clients of a pod that is gone wait for a timeout",
			probeRule(inet, Reset()),
		},
		{
			ModuleHeaderWrites, ModuleNFTables, "header changes, which are denied in a user namespace: clients on this node cannot connect " +
				"to IPv6 VIPs reliably, connections of services with firewall marks may not survive a takeover, and tunnels do not clamp the MSS",
			probeRule(inet, IPv6.Daddr().SetTo(IPv6.Daddr())),
		},
	}
}

// probeTable exists only within the transaction of a probe, so it never sees a packet.
func probeTable(family nftables.TableFamily) *nftables.Table {
	return &nftables.Table{Name: "lvs-operator-probe", Family: family}
}

// inProbeTable queues the creation of the table, the content that fill adds, and the table's
// deletion.
func inProbeTable(conn *nftables.Conn, family nftables.TableFamily, fill func(*nftables.Table) error) error {
	table := conn.AddTable(probeTable(family))
	err := fill(table)
	conn.DelTable(table)
	return err
}

func probeRule(family nftables.TableFamily, exprs Expr) func(*nftables.Conn) error {
	return func(conn *nftables.Conn) error {
		return inProbeTable(conn, family, func(table *nftables.Table) error {
			chain := ChainSpec{Name: "probe"}.In(table, NewRule("probe", exprs))
			return Table{Chains: []Chain{chain}}.Queue(conn)
		})
	}
}

func probeDup(f Family) func(*nftables.Conn) error {
	return probeRule(f.TableFamily, DupTo(f.Daddr().Value, 1))
}

func probeNATChain(conn *nftables.Conn) error {
	return inProbeTable(conn, nftables.TableFamilyINet, func(table *nftables.Table) error {
		conn.AddChain(ChainSpec{Name: "probe", Hook: nftables.ChainHookOutput, Priority: -110, Type: nftables.ChainTypeNAT}.In(table).Chain)
		return nil
	})
}

// modulesRequested is set once this process has run each probe in a transaction of its own. Whenever
// a transaction needs another module, the kernel runs modprobe again for all its earlier ones
// (nf_tables_module_autoload), so a combined probe is cheap only after they are loaded.
var modulesRequested atomic.Bool

// MissingModules returns the modules that the kernel does not have and cannot load. It
// changes no table. After the first call, a kernel that has them all needs one transaction.
func (n Namespace) MissingModules(ctx context.Context) (Modules, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if !n.HasNFTables() {
		return Modules{ModuleNFTables}, nil
	}
	if modulesRequested.Load() {
		if works, err := n.try(probes()...); works || err != nil {
			return nil, err
		}
	}
	defer modulesRequested.Store(true)
	var missing, untried Modules
	for _, p := range probes() {
		if missing.HasAny(p.needs) || untried.HasAny(p.needs) {
			untried = append(untried, p.module)
			continue
		}
		works, err := n.try(p)
		if err != nil {
			return nil, err
		}
		if !works {
			missing = append(missing, p.module)
		}
	}
	return missing, nil
}

// HasNFTables reports whether the kernel has nf_tables. It does not use a transaction: such a
// kernel replies to one with a single error, and the library would wait for more replies until its
// deadline.
func (n Namespace) HasNFTables() bool {
	conn, err := n.Connect()
	if err == nil {
		_, err = conn.GetSetByName(probeTable(nftables.TableFamilyINet), "probe")
	}
	// nfnetlink.c returns EINVAL for an unknown subsystem.
	return !IsErrno(err, unix.EINVAL, unix.EPROTONOSUPPORT)
}

// try reports whether the kernel accepts all of the probes.
func (n Namespace) try(probes ...probe) (bool, error) {
	conn, err := n.Connect()
	if err != nil {
		return false, err
	}
	for _, p := range probes {
		if err := p.queue(conn); err != nil {
			return false, fmt.Errorf("probing for %s: %w", p.module, err)
		}
	}
	err = conn.Flush()
	// An old kernel may reject a newer option of an expression with EINVAL.
	if err == nil || IsUnsupported(err) || IsErrno(err, unix.EINVAL) {
		return err == nil, nil
	}
	// A process without privileges still gets an error, from the first single probe.
	writesHeader := slices.ContainsFunc(probes, func(p probe) bool { return p.module == ModuleHeaderWrites })
	if writesHeader && IsErrno(err, unix.EPERM) {
		return false, nil
	}
	return false, fmt.Errorf("probing for nftables modules: %w", err)
}

// moduleOf returns the optional module that implements an expression, or "".
func moduleOf(e expr.Any) Module {
	switch e := e.(type) {
	case *expr.Fib:
		return ModuleFib
	case *expr.Masq:
		return ModuleMasq
	case *expr.Socket:
		return ModuleSocket
	case *expr.Payload:
		if e.OperationType == expr.PayloadWrite {
			return ModuleHeaderWrites
		}
	case *expr.Exthdr:
		if e.SourceRegister != 0 {
			return ModuleHeaderWrites
		}
	}
	return ""
}

// OmitUnsupported removes the rules that need a missing module for route lookups, socket lookups, header
// changes or masquerading, and unsupported notrack statements. The caller must omit any rules that
// depend on them.
func (t *Table) OmitUnsupported(missing Modules) {
	unsupported := func(e expr.Any) bool { return missing.HasAny(moduleOf(e)) }
	isNotrack := func(e expr.Any) bool { _, is := e.(*expr.Notrack); return is }
	for i := range t.Chains {
		var rules []Rule
		for _, r := range t.Chains[i].Rules {
			if slices.ContainsFunc(r.Exprs, unsupported) {
				continue
			}
			if missing.HasAny(ModuleConntrack) && slices.ContainsFunc(r.Exprs, isNotrack) {
				r = Rule{r.Comment + ", without notrack", slices.DeleteFunc(slices.Clone(r.Exprs), isNotrack)}
			}
			rules = append(rules, r)
		}
		t.Chains[i].Rules = rules
	}
}
