package firewall

import (
	"fmt"
	"strings"
)

// String names the chain in the terms of the nft command.
func (c Chain) String() string {
	if c.Legacy {
		return fmt.Sprintf("possibly chain %s of iptables-legacy (%s)", c.Name, c.Family)
	}
	return fmt.Sprintf("chain %s of table %s %s", c.Name, c.Family, c.Table)
}

// Advice returns instructions, with a command, for allowing all traffic to the packet's VIP. That
// is safe, because the guard drops packets for ports without a service. For a reply, it allows
// forwarding for the real server.
func (c Chain) Advice(p Packet) string {
	if p.Reply {
		return "allow them: " + c.replyCommand(p)
	}
	return fmt.Sprintf("allow traffic to the VIPs on interface %s: %s", p.Interface, c.Command(p))
}

// Command returns the command of Advice.
func (c Chain) Command(p Packet) string {
	if p.Reply {
		return c.replyCommand(p)
	}
	ip := "ip"
	iptables := "iptables"
	family := "ipv4"
	if p.VIP.Is6() {
		ip = "ip6"
		iptables = "ip6tables"
		family = "ipv6"
	}
	switch {
	case c.Manager == "ufw":
		return fmt.Sprintf("ufw allow in on %s to %s", p.Interface, p.VIP)
	case c.Manager == "firewalld":
		return fmt.Sprintf("firewall-cmd --permanent%s --add-rich-rule='rule family=%s destination address=%s accept' && firewall-cmd --reload",
			c.zone(), family, p.VIP)
	case c.Legacy:
		return fmt.Sprintf("%s-legacy -I INPUT -i %s -d %s -j ACCEPT", iptables, p.Interface, p.VIP)
	case c.Table == "filter" && c.Family == ip:
		return fmt.Sprintf("%s -I INPUT -i %s -d %s -j ACCEPT", iptables, p.Interface, p.VIP)
	default:
		return fmt.Sprintf("nft insert rule %s %s %s iifname %s %s daddr %s accept", c.Family, c.Table, c.Name, p.Interface, ip, p.VIP)
	}
}

func (c Chain) replyCommand(p Packet) string {
	ip := "ip"
	if p.VIP.Is6() {
		ip = "ip6"
	}
	switch {
	case c.Manager == "ufw":
		return fmt.Sprintf("ufw route allow in on %s from %s", p.Interface, p.Source)
	case c.Manager == "firewalld":
		return fmt.Sprintf("firewall-cmd --permanent --zone=trusted --add-source=%s && firewall-cmd --reload", p.Source)
	case c.Table == "filter" && c.Family == ip:
		return fmt.Sprintf("%stables -I FORWARD -i %s -s %s -j ACCEPT", ip, p.Interface, p.Source)
	default:
		return fmt.Sprintf("nft insert rule %s %s %s iifname %s %s saddr %s accept", c.Family, c.Table, c.Name, p.Interface, ip, p.Source)
	}
}

// zone returns the --zone option of firewall-cmd if the chain belongs to a zone.
func (c Chain) zone() string {
	if zone, ok := strings.CutPrefix(c.Name, "filter_IN_"); ok {
		return " --zone=" + zone
	}
	return ""
}
