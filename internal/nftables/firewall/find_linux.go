package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const (
	// ownTable starts the names of the operator's tables.
	ownTable = "lvs-operator"
	// ipvsPriority is the priority of IPVS in the input hook (ip_vs_core.c). Later chains do not
	// see its packets.
	ipvsPriority = nftables.ChainPriority(98)
	// maxJumpDepth is the kernel's NFT_JUMP_STACK_SIZE.
	maxJumpDepth   = 16
	netlinkTimeout = 5 * time.Second
)

// Chain identifies a chain that drops a packet.
type Chain struct {
	// Family is ip, ip6 or inet.
	Family, Table, Name string
	// Manager is "ufw", "firewalld" or "talos" if that program is known to manage the chain.
	Manager string
	// Legacy marks a chain of iptables-legacy. Its rules cannot be read, so it is only a suspect.
	Legacy bool
	// ReversePath means that the chain drops the packet because of its SourceRoute.
	ReversePath bool
	// Uncertain means that an earlier rule may accept the packet, but cannot be evaluated. It is set only for a reverse
	// path filter, or for a client with a Source.
	Uncertain bool
}

// Find returns the chains that drop the packet before IPVS, in traversal order, with uncertain ones last.
// Each of them must be changed to allow it. If there are none but iptables-legacy has a filter table, Find returns
// that table's INPUT chain.
//
// It reads the network namespace of the calling thread, and needs CAP_NET_ADMIN. With an error, it
// also returns the chains found so far.
func Find(ctx context.Context, packet Packet) ([]Chain, error) {
	found, err := FindAll(ctx, []Packet{packet})
	return found[0], err
}

// FindAll is Find for several packets, and reads each part of the ruleset only once. It returns a
// result for each packet, even with an error.
func FindAll(ctx context.Context, packets []Packet) ([][]Chain, error) {
	found := make([][]Chain, len(packets))
	conn, err := nft.Namespace{Timeout: netlinkTimeout}.Connect()
	if err != nil {
		return found, err
	}
	rules := newKernelRules(conn)
	indexes, legacyChains := map[string]int{}, map[byte][]Chain{}
	for i, packet := range packets {
		// Rules for the index of a missing interface match nothing.
		packet.index, _ = cached(indexes, packet.Interface, func() (int, error) { return indexOf(packet.Interface), nil })
		if found[i], err = find(ctx, rules, packet); err == nil && len(found[i]) == 0 && packet.SourceRoute == RouteBack {
			found[i], err = cached(legacyChains, packet.family(), func() ([]Chain, error) { return legacy(packet) })
		}
		if err != nil {
			break
		}
	}
	return found, err
}

func indexOf(name string) int {
	if link, err := net.InterfaceByName(name); err == nil {
		return link.Index
	}
	return 0
}

// ruleset is the part of nftables that Find reads.
type ruleset interface {
	ListChains() ([]*nftables.Chain, error)
	GetRules(table *nftables.Table, chain *nftables.Chain) ([]*nftables.Rule, error)
	elements(table *nftables.Table, set string) ([]nftables.SetElement, error)
}

func find(ctx context.Context, rules ruleset, packet Packet) ([]Chain, error) {
	all, err := rules.ListChains()
	if err != nil {
		return nil, fmt.Errorf("listing nftables chains: %w", err)
	}
	base := slices.DeleteFunc(slices.Clone(all), func(c *nftables.Chain) bool { return !traverses(c, packet) })
	slices.SortStableFunc(base, func(a, b *nftables.Chain) int {
		return cmp.Or(cmp.Compare(*a.Hooknum, *b.Hooknum), cmp.Compare(*a.Priority, *b.Priority))
	})
	var certain, uncertain []Chain
	for _, chain := range base {
		packet.beforeDNAT = *chain.Hooknum == *nftables.ChainHookPrerouting && *chain.Priority < *nftables.ChainPriorityNATDest
		by, mayPass, err := walk{rules: rules, table: chain.Table, packet: packet}.droppedBy(ctx, chain)
		if err != nil {
			return certain, fmt.Errorf("reading chain %s of table %s: %w", chain.Name, chain.Table.Name, err)
		}
		if by == "" {
			continue
		}
		found := Chain{
			Family: families[chain.Table.Family], Table: chain.Table.Name, Name: by, Manager: manager(chain.Table, all),
			ReversePath: packet.SourceRoute != RouteBack, Uncertain: mayPass,
		}
		if mayPass {
			uncertain = append(uncertain, found)
		} else {
			certain = append(certain, found)
		}
	}
	return append(certain, uncertain...), nil
}

var families = map[nftables.TableFamily]string{
	nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyINet: "inet",
}

// traverses reports whether a packet passes through a base chain before IPVS. It ignores NAT
// chains, which do not filter.
func traverses(c *nftables.Chain, p Packet) bool {
	if c.Hooknum == nil || c.Priority == nil || c.Table == nil || strings.HasPrefix(c.Table.Name, ownTable) || c.Type == nftables.ChainTypeNAT {
		return false
	}
	if c.Table.Family != nftables.TableFamilyINet && byte(c.Table.Family) != p.family() {
		return false
	}
	if p.forwarded() {
		return *c.Hooknum == *nftables.ChainHookPrerouting || *c.Hooknum == *nftables.ChainHookForward
	}
	return *c.Hooknum == *nftables.ChainHookPrerouting || (*c.Hooknum == *nftables.ChainHookInput && *c.Priority < ipvsPriority)
}

// manager identifies the program that manages a table by its characteristic names.
func manager(table *nftables.Table, all []*nftables.Chain) string {
	hasChain := func(prefix string) bool {
		return slices.ContainsFunc(all, func(c *nftables.Chain) bool {
			return c.Table.Name == table.Name && c.Table.Family == table.Family && strings.HasPrefix(c.Name, prefix)
		})
	}
	switch {
	// firewalld's iptables backend has its reverse path filter beside that chain.
	case table.Name == "firewalld", hasChain("PREROUTING_direct"):
		return "firewalld"
	case table.Name == talos:
		return talos
	case hasChain("ufw"):
		return "ufw"
	default:
		return ""
	}
}

// outcome is what a chain does with a packet.
type outcome int

const (
	undecided outcome = iota
	accepted
	dropped
)

// decision is an outcome with the rule that determined it. Rules count from 1, and 0 stands for a chain's policy.
type decision struct {
	outcome outcome
	chain   string
	rule    int
}

// walk follows a packet through the chains of a table.
type walk struct {
	rules  ruleset
	table  *nftables.Table
	packet Packet
	// optimistic assumes that rules which cannot be evaluated match, unless they drop the packet.
	optimistic bool
}

// droppedBy returns the name of the chain that drops the packet, among a base chain and those that it calls, or "".
// A reverse path filter is a decision that the same packet with RouteBack would not get.
func (w walk) droppedBy(ctx context.Context, base *nftables.Chain) (name string, mayPass bool, err error) {
	got, err := w.base(ctx, base)
	if err != nil || got.outcome != dropped {
		return "", false, err
	}
	switch {
	case w.packet.SourceRoute != RouteBack:
		symmetric := w
		symmetric.packet.SourceRoute = RouteBack
		usual, err := symmetric.base(ctx, base)
		if err != nil || usual == got {
			return "", false, err
		}
	case w.packet.Reply, !w.packet.Source.IsValid():
		return got.chain, false, nil
	}
	// The walk above has skipped the rules that it cannot evaluate, and one of them may accept the packet. A VIP that
	// works must not be reported as failed, so another walk assumes that they match. If the packet then passes, the
	// drop is uncertain.
	w.optimistic = true
	best, err := w.base(ctx, base)
	return got.chain, best.outcome != dropped, err
}

func (w walk) base(ctx context.Context, base *nftables.Chain) (decision, error) {
	got, err := w.chain(ctx, base.Name, 0)
	if got.outcome == undecided && base.Policy != nil && *base.Policy == nftables.ChainPolicyDrop {
		got = decision{outcome: dropped, chain: base.Name}
	}
	return got, err
}

func (w walk) chain(ctx context.Context, name string, depth int) (decision, error) {
	if err := ctx.Err(); err != nil || depth > maxJumpDepth {
		return decision{}, err
	}
	rules, err := w.rules.GetRules(w.table, &nftables.Chain{Table: w.table, Name: name})
	if err != nil {
		return decision{}, err
	}
	for i, rule := range rules {
		e := evaluation{packet: w.packet, optimistic: w.assumesMatch(rule), elements: func(set string) ([]nftables.SetElement, error) {
			return w.rules.elements(w.table, set)
		}}
		verdict, err := e.rule(rule.Exprs)
		if err != nil {
			return decision{}, err
		}
		if verdict == nil {
			continue
		}
		got, ends, err := w.follow(ctx, verdict, e.assumed, decision{chain: name, rule: i + 1}, depth)
		if ends || err != nil {
			return got, err
		}
	}
	return decision{}, nil
}

// assumesMatch limits the optimism for a client to sets, which hold allowlists. Otherwise ufw's other matches would
// make each of its drops uncertain.
func (w walk) assumesMatch(rule *nftables.Rule) bool {
	if !w.optimistic || w.packet.SourceRoute != RouteBack {
		return w.optimistic
	}
	return slices.ContainsFunc(rule.Exprs, func(e expr.Any) bool {
		if match, ok := e.(*expr.Match); ok {
			return match.Name == "set"
		}
		_, isLookup := e.(*expr.Lookup)
		return isLookup
	})
}

// follow applies the verdict of the rule at a position, and reports whether that ends its chain. A drop does not
// count if the rule only matches by assumption.
func (w walk) follow(ctx context.Context, verdict *expr.Verdict, assumed bool, at decision, depth int) (_ decision, ends bool, _ error) {
	switch verdict.Kind {
	case expr.VerdictDrop:
		at.outcome = dropped
		return at, !assumed, nil
	case expr.VerdictReturn:
		return decision{}, true, nil
	case expr.VerdictJump, expr.VerdictGoto:
		got, err := w.chain(ctx, verdict.Chain, depth+1)
		ignored := assumed && got.outcome == dropped
		decides := got.outcome != undecided || verdict.Kind == expr.VerdictGoto
		return got, decides && !ignored, err
	case expr.VerdictContinue, expr.VerdictBreak:
		return decision{}, false, nil
	default:
		at.outcome = accepted
		return at, true, nil
	}
}

// legacy returns the INPUT chain of iptables-legacy if its filter table exists.
func legacy(packet Packet) ([]Chain, error) {
	file, family := "/proc/thread-self/net/ip_tables_names", "ip"
	if packet.VIP.Is6() {
		file, family = "/proc/thread-self/net/ip6_tables_names", "ip6"
	}
	names, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing iptables-legacy tables: %w", err)
	}
	if !slices.Contains(strings.Fields(string(names)), "filter") {
		return nil, nil
	}
	return []Chain{{Family: family, Table: "filter", Name: "INPUT", Legacy: true}}, nil
}
