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
	mdnetlink "github.com/mdlayher/netlink"
)

const (
	// ownTable is the name of the tables of the operator's guard.
	ownTable = "lvs-operator"
	// ipvsPriority is where IPVS takes packets from the input hook (ip_vs_core.c). Chains
	// behind it do not see them.
	ipvsPriority = nftables.ChainPriority(98)
	// depthLimit is how far the kernel lets chains jump (NFT_JUMP_STACK_SIZE).
	depthLimit = 16
	// patience is how long the kernel may take for one answer.
	patience = 5 * time.Second
)

// Chain is one that drops a packet.
type Chain struct {
	// Family is ip, ip6 or inet.
	Family, Table, Name string
	// Manager is the program that makes the chain's rules, if that can be told: ufw or
	// firewalld.
	Manager string
	// Legacy says that it may drop the packet: it belongs to iptables-legacy, whose
	// rules nftables does not show.
	Legacy bool
}

// Find lists the chains that drop the packet before IPVS gets it, in the order in which
// it would come to them. All of them have to allow it. If there is none, and there are
// tables of iptables-legacy, the chain INPUT of these is listed.
//
// It reads the network namespace of the calling thread, and needs CAP_NET_ADMIN. On an
// error what was found so far is returned too.
func Find(ctx context.Context, packet Packet) ([]Chain, error) {
	if link, err := net.InterfaceByName(packet.Interface); err == nil {
		packet.index = link.Index
	}
	conn, err := nftables.New(nftables.WithSockOptions(func(conn *mdnetlink.Conn) error {
		return conn.SetDeadline(time.Now().Add(patience))
	}))
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	found, err := find(ctx, kernelRules{conn}, packet)
	if err != nil || len(found) > 0 {
		return found, err
	}
	return legacy(packet)
}

// ruleset is what Find needs of nftables.
type ruleset interface {
	ListChains() ([]*nftables.Chain, error)
	GetRules(table *nftables.Table, chain *nftables.Chain) ([]*nftables.Rule, error)
	elements(table *nftables.Table, set string) ([]nftables.SetElement, error)
}

// kernelRules are the kernel's.
type kernelRules struct{ *nftables.Conn }

func (k kernelRules) elements(table *nftables.Table, set string) ([]nftables.SetElement, error) {
	return k.GetSetElements(&nftables.Set{Table: table, Name: set})
}

func find(ctx context.Context, rules ruleset, packet Packet) ([]Chain, error) {
	all, err := rules.ListChains()
	if err != nil {
		return nil, fmt.Errorf("listing the chains: %w", err)
	}
	base := slices.DeleteFunc(slices.Clone(all), func(c *nftables.Chain) bool { return !sees(c, packet) })
	slices.SortStableFunc(base, func(a, b *nftables.Chain) int {
		return cmp.Or(cmp.Compare(*a.Hooknum, *b.Hooknum), cmp.Compare(*a.Priority, *b.Priority))
	})
	var found []Chain
	for _, chain := range base {
		w := walk{rules: rules, table: chain.Table, packet: packet}
		verdict, by, err := w.chain(ctx, chain.Name, 0)
		if err != nil {
			return found, fmt.Errorf("reading chain %s of table %s: %w", chain.Name, chain.Table.Name, err)
		}
		if verdict == undecided && chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop {
			verdict, by = dropped, chain.Name
		}
		if verdict == dropped {
			found = append(found, Chain{
				Family: families[chain.Table.Family], Table: chain.Table.Name, Name: by, Manager: manager(chain.Table, all),
			})
		}
	}
	return found, nil
}

var families = map[nftables.TableFamily]string{
	nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyINet: "inet",
}

// sees says whether a packet comes to a chain by a hook, and before IPVS. Chains that
// translate addresses drop nothing.
func sees(c *nftables.Chain, p Packet) bool {
	if c.Hooknum == nil || c.Priority == nil || c.Table == nil || c.Table.Name == ownTable || c.Type == nftables.ChainTypeNAT {
		return false
	}
	if c.Table.Family != nftables.TableFamilyINet && byte(c.Table.Family) != p.family() {
		return false
	}
	return *c.Hooknum == *nftables.ChainHookPrerouting || (*c.Hooknum == *nftables.ChainHookInput && *c.Priority < ipvsPriority)
}

// manager recognises whose rules a table has, by names that only that program gives.
func manager(table *nftables.Table, all []*nftables.Chain) string {
	if table.Name == "firewalld" {
		return "firewalld"
	}
	if slices.ContainsFunc(all, func(c *nftables.Chain) bool {
		return c.Table.Name == table.Name && c.Table.Family == table.Family && strings.HasPrefix(c.Name, "ufw")
	}) {
		return "ufw"
	}
	return ""
}

// outcome is what a chain does with a packet.
type outcome int

const (
	undecided outcome = iota
	accepted
	dropped
)

// walk follows a packet through the chains of a table.
type walk struct {
	rules  ruleset
	table  *nftables.Table
	packet Packet
}

// chain returns what a chain does with the packet, and which one decided it.
func (w walk) chain(ctx context.Context, name string, depth int) (outcome, string, error) {
	if err := ctx.Err(); err != nil || depth > depthLimit {
		return undecided, "", err
	}
	rules, err := w.rules.GetRules(w.table, &nftables.Chain{Table: w.table, Name: name})
	if err != nil {
		return undecided, "", err
	}
	for _, rule := range rules {
		e := evaluation{packet: w.packet, elements: func(set string) ([]nftables.SetElement, error) {
			return w.rules.elements(w.table, set)
		}}
		verdict, err := e.rule(rule.Exprs)
		if err != nil {
			return undecided, "", err
		}
		if verdict == nil {
			continue
		}
		switch verdict.Kind {
		case expr.VerdictDrop:
			return dropped, name, nil
		case expr.VerdictReturn:
			return undecided, "", nil
		case expr.VerdictJump, expr.VerdictGoto:
			result, by, err := w.chain(ctx, verdict.Chain, depth+1)
			if err != nil || result != undecided || verdict.Kind == expr.VerdictGoto {
				return result, by, err
			}
		case expr.VerdictContinue, expr.VerdictBreak:
		default:
			return accepted, name, nil
		}
	}
	return undecided, "", nil
}

// legacy names the filter of iptables-legacy, if there is one. Its rules are not read.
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
		return nil, fmt.Errorf("looking for tables of iptables-legacy: %w", err)
	}
	if !slices.Contains(strings.Fields(string(names)), "filter") {
		return nil, nil
	}
	return []Chain{{Family: family, Table: "filter", Name: "INPUT", Legacy: true}}, nil
}
