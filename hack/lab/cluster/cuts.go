package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// Cut is a kind of network partition.
type Cut string

// Kinds of partitions. The host applies them, so a node can neither see the rules nor remove them.
const (
	// CutAPI drops traffic between the node and the API server.
	CutAPI Cut = "api"
	// CutPeers drops traffic between the node and the other nodes on both networks. External hosts
	// and the API server stay reachable.
	CutPeers Cut = "peers"
	// CutGossip drops only GossipPort, like a firewall without a rule for it.
	CutGossip Cut = "gossip"
	// CutLAN disconnects the node from the LAN but keeps its carrier up.
	CutLAN Cut = "lan"
	// CutLink unplugs the node's LAN cable, so the node loses its carrier at once. A reboot
	// restores it.
	CutLink Cut = "link"
	// CutAll disconnects the node from both networks.
	CutAll Cut = "all"
)

// GossipPort is the port that CutGossip drops, TCP and UDP.
const GossipPort = "7956"

// Cuts returns all kinds of partitions.
func Cuts() []Cut { return []Cut{CutAPI, CutPeers, CutGossip, CutLAN, CutLink, CutAll} }

// Cut adds a partition to those that a node already has.
func (l *Lab) Cut(ctx context.Context, name string, cut Cut) error {
	if !slices.Contains(Cuts(), cut) {
		return fmt.Errorf("unknown cut %q: use api, peers, gossip, lan, link or all", cut)
	}
	return l.changeCuts(ctx, name, func(cuts []Cut) []Cut {
		if slices.Contains(cuts, cut) {
			return cuts
		}
		return append(cuts, cut)
	})
}

// Heal removes all partitions of a node.
func (l *Lab) Heal(ctx context.Context, name string) error {
	return l.changeCuts(ctx, name, func([]Cut) []Cut { return nil })
}

func (l *Lab) changeCuts(ctx context.Context, name string, change func([]Cut) []Cut) error {
	if _, found := l.config.findNode(name); !found {
		return l.unknownNameError(name, "a node")
	}
	return l.withLock(ctx, func() error {
		s, err := readState(l.config.Name)
		if err != nil {
			return err
		}
		if s.Cuts == nil {
			s.Cuts = map[string][]Cut{}
		}
		s.Cuts[name] = change(s.Cuts[name])
		// Save the state first, so that Heal works even if applying it fails.
		if err := l.writeState(s); err != nil {
			return err
		}
		return l.applyCuts(ctx, s.Cuts)
	})
}

// applyCuts reconciles the links and filter rules with the given partitions.
func (l *Lab) applyCuts(ctx context.Context, cuts map[string][]Cut) error {
	nodes := l.config.Nodes()
	if err := l.ip(ctx, Control, linkCommands(nodes, cuts)); err != nil {
		return err
	}
	if err := l.setCarriers(ctx, nodes, cuts); err != nil {
		return err
	}
	path, err := machine.Program("nft")
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, "-f", "-")
	cmd.Stdin, cmd.Stderr = strings.NewReader(filterRules(nodes, cuts)), &stderr
	if err := l.In(Control, cmd.Start); err != nil {
		return fmt.Errorf("applying the partition rules: %w", err)
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("applying the partition rules: %w: %s", err, strings.TrimSpace(stderr.String()))
	}
	return nil
}

// setCarriers sets the carrier of each running node's LAN interface.
func (l *Lab) setCarriers(ctx context.Context, nodes []Node, cuts map[string][]Cut) error {
	for _, n := range nodes {
		if _, running := l.recorded(nodeProcess(n.Name)); !running {
			continue
		}
		// The LAN interface is the first NIC.
		if err := guest.SetLink(ctx, l.controlSocket(n.Name), 0, !slices.Contains(cuts[n.Name], CutLink)); err != nil {
			return fmt.Errorf("setting the carrier of %s: %w", n.Name, err)
		}
	}
	return nil
}

func linkCommands(nodes []Node, cuts map[string][]Cut) []string {
	var commands []string
	for _, n := range nodes {
		all := slices.Contains(cuts[n.Name], CutAll)
		commands = append(commands,
			"link set "+n.lanTap()+" "+upOrDown(!all && !slices.Contains(cuts[n.Name], CutLAN)),
			"link set "+n.managementTap()+" "+upOrDown(!all))
	}
	return commands
}

func upOrDown(up bool) string {
	if up {
		return "up"
	}
	return "down"
}

// filterRules returns an nft script that replaces the table of partition rules. ARP for the API
// server's address still passes, so that the node sees timeouts, as behind a broken router, and not
// an unreachable neighbor.
func filterRules(nodes []Node, cuts map[string][]Cut) string {
	var between, inward, outward []string
	for _, n := range nodes {
		own := quoted(n.lanTap(), n.managementTap())
		if slices.Contains(cuts[n.Name], CutAPI) {
			tap := quoted(n.managementTap())
			inward = append(inward, "iifname { "+tap+" } ether type { ip, ip6 } drop")
			outward = append(outward, "oifname { "+tap+" } ether type { ip, ip6 } drop")
		}
		if slices.Contains(cuts[n.Name], CutGossip) {
			gossip := " meta l4proto { tcp, udp } th dport " + GossipPort + " drop"
			between = append(between, "iifname { "+own+" }"+gossip, "oifname { "+own+" }"+gossip)
		}
		var others []string
		for _, other := range nodes {
			if other.Name != n.Name {
				others = append(others, other.lanTap(), other.managementTap())
			}
		}
		if slices.Contains(cuts[n.Name], CutPeers) && len(others) > 0 {
			between = append(between,
				"iifname { "+own+" } oifname { "+quoted(others...)+" } drop",
				"iifname { "+quoted(others...)+" } oifname { "+own+" } drop")
		}
	}
	var script strings.Builder
	script.WriteString("table bridge cuts\ndelete table bridge cuts\ntable bridge cuts {\n")
	for _, chain := range []struct {
		name, hook string
		rules      []string
	}{{"between", "forward", between}, {"inward", "input", inward}, {"outward", "output", outward}} {
		fmt.Fprintf(&script, "chain %s {\ntype filter hook %s priority 0\n%s\n}\n",
			chain.name, chain.hook, strings.Join(chain.rules, "\n"))
	}
	script.WriteString("}\n")
	return script.String()
}

func quoted(names ...string) string { return `"` + strings.Join(names, `", "`) + `"` }
