package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// Firewall is a host firewall that a node can have.
type Firewall string

// Host firewalls. Each imitates the rules of the real program, and allows port 80 and the traffic
// between directors.
const (
	NoFirewall Firewall = "none"
	Firewalld  Firewall = "firewalld"
	UFW        Firewall = "ufw"
	// Calico has a host endpoint for the LAN, and a pod policy that denies only Far.
	Calico Firewall = "calico"
)

// firewallRules holds each firewall's rules and the command that loads them. ICMP and ICMPv6 are
// given by number, so that the rules do not depend on /etc/protocols.
var firewallRules = map[Firewall]struct{ program, rules string }{
	// The rules of firewalld 1.3, with the LAN in the public zone, and the management network and
	// pods in the trusted zone.
	Firewalld: {"nft -f -", `
table inet host-firewall {
	chain filter_PREROUTING {
		type filter hook prerouting priority filter + 10; policy accept
		icmpv6 type { nd-router-advert, nd-neighbor-solicit } accept
		meta nfproto ipv6 fib saddr . mark . iif oif missing drop
	}
	chain filter_INPUT {
		type filter hook input priority filter + 10; policy accept
		ct state { established, related } accept
		ct status dnat accept
		iifname lo accept
		ct state invalid drop
		jump filter_ZONES
		reject with icmpx type admin-prohibited
	}
	chain filter_FORWARD {
		type filter hook forward priority filter + 10; policy accept
		ct state { established, related } accept
		ct status dnat accept
		iifname lo accept
		ct state invalid drop
		jump filter_ZONES
		reject with icmpx type admin-prohibited
	}
	chain filter_OUTPUT {
		type filter hook output priority filter + 10; policy accept
		ct state { established, related } accept
		oifname lo accept
	}
	chain filter_ZONES {
		iifname { ` + managementNIC + `, "veth*" } accept
		meta l4proto { 1, 58 } accept
		tcp dport 22 accept
		tcp dport { 80, 8000, ` + GossipPort + ` } accept
		udp dport { 80, ` + GossipPort + `, 8848 } accept
	}
}
`},
	// The rules of ufw 0.36 after "ufw allow 80", plus a network plugin's rules for its pods.
	UFW: {"iptables-restore -w -n", `*filter
:INPUT DROP [0:0]
:FORWARD DROP [0:0]
:ufw-before-input - [0:0]
:ufw-not-local - [0:0]
:ufw-user-input - [0:0]
:ufw-before-forward - [0:0]
-A INPUT -j ufw-before-input
-A FORWARD -j ufw-before-forward
-A ufw-before-input -i lo -j ACCEPT
-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-input -m conntrack --ctstate INVALID -j DROP
-A ufw-before-input -p 1 -j ACCEPT
-A ufw-before-input -j ufw-not-local
-A ufw-before-input -j ufw-user-input
-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
-A ufw-not-local -m addrtype --dst-type MULTICAST -j RETURN
-A ufw-not-local -m addrtype --dst-type BROADCAST -j RETURN
-A ufw-not-local -j DROP
-A ufw-user-input -i ` + managementNIC + ` -j ACCEPT
-A ufw-user-input -p tcp -m multiport --dports 22,80,8000,` + GossipPort + ` -j ACCEPT
-A ufw-user-input -p udp -m multiport --dports 80,` + GossipPort + `,8848 -j ACCEPT
-A ufw-before-forward -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-forward -s ` + clusterCIDR + ` -j ACCEPT
-A ufw-before-forward -d ` + clusterCIDR + ` -j ACCEPT
COMMIT
`},
	// A subset of the rules of Calico 3.28; see docs/dev/lab.md. Calico matches pod interfaces by
	// cali+. The lab's are veth+, which also matches the operator's veth pair, so that pair is
	// exempted.
	Calico: {"iptables-restore -w -n", `*filter
:cali-INPUT - [0:0]
:cali-FORWARD - [0:0]
:cali-from-host-endpoint - [0:0]
:cali-fh-eth0 - [0:0]
:cali-from-wl-dispatch - [0:0]
:cali-to-wl-dispatch - [0:0]
:cali-fw - [0:0]
:cali-tw - [0:0]
:cali-pi-policy - [0:0]
-I INPUT -j cali-INPUT
-I FORWARD -j cali-FORWARD
-A FORWARD -m mark --mark 0x10000/0x10000 -j ACCEPT
-A cali-INPUT -m mark --mark 0x10000/0x10000 -j ACCEPT
-A cali-INPUT -j MARK --set-xmark 0x0/0xf0000
-A cali-INPUT -j cali-from-host-endpoint
-A cali-INPUT -m mark --mark 0x10000/0x10000 -j ACCEPT
-A cali-from-host-endpoint -i eth0 -g cali-fh-eth0
-A cali-fh-eth0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A cali-fh-eth0 -m conntrack --ctstate INVALID -j DROP
-A cali-fh-eth0 -p tcp -m multiport --dports 22,68,179,2379,2380,5473,6443,6666,6667 -j ACCEPT
-A cali-fh-eth0 -j MARK --set-xmark 0x0/0x30000
-A cali-fh-eth0 -p 1 -j MARK --set-xmark 0x10000/0x10000
-A cali-fh-eth0 -p tcp -m multiport --dports 80,8000,` + GossipPort + ` -j MARK --set-xmark 0x10000/0x10000
-A cali-fh-eth0 -p udp -m multiport --dports 80,` + GossipPort + `,8848 -j MARK --set-xmark 0x10000/0x10000
-A cali-fh-eth0 -m mark --mark 0x10000/0x10000 -j RETURN
-A cali-fh-eth0 -j DROP
-A cali-FORWARD -j MARK --set-xmark 0x0/0xe0000
-A cali-FORWARD -i veth+ -j cali-from-wl-dispatch
-A cali-FORWARD -o veth+ -j cali-to-wl-dispatch
-A cali-from-wl-dispatch -i veth-lvs1 -j RETURN
-A cali-from-wl-dispatch -j cali-fw
-A cali-to-wl-dispatch -o veth-lvs0 -j RETURN
-A cali-to-wl-dispatch -j cali-tw
-A cali-fw -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A cali-fw -m conntrack --ctstate INVALID -j DROP
-A cali-fw -j MARK --set-xmark 0x0/0x30000
-A cali-fw -p udp -m multiport --dports 4789 -j DROP
-A cali-fw -p 4 -j DROP
-A cali-fw -j MARK --set-xmark 0x10000/0x10000
-A cali-tw -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A cali-tw -m conntrack --ctstate INVALID -j DROP
-A cali-tw -j MARK --set-xmark 0x0/0x30000
-A cali-tw -j cali-pi-policy
-A cali-tw -m mark --mark 0x10000/0x10000 -j RETURN
-A cali-tw -j DROP
-A cali-pi-policy ! -s 192.168.12.10/32 -j MARK --set-xmark 0x10000/0x10000
COMMIT
*mangle
:cali-PREROUTING - [0:0]
-I PREROUTING -j cali-PREROUTING
-A cali-PREROUTING -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A cali-PREROUTING -m mark --mark 0x10000/0x10000 -j ACCEPT
COMMIT
*raw
:cali-PREROUTING - [0:0]
-I PREROUTING -j cali-PREROUTING
-A cali-PREROUTING -j MARK --set-xmark 0x0/0xf0000
-A cali-PREROUTING -i veth-lvs1 -j RETURN
-A cali-PREROUTING -i veth+ -j MARK --set-xmark 0x40000/0x40000
-A cali-PREROUTING -m mark --mark 0x40000/0x40000 -m rpfilter --validmark --invert -j DROP
COMMIT
`},
}

// removeFirewall is a script that removes any of the firewalls.
const removeFirewall = `
nft 'table inet host-firewall; delete table inet host-firewall'
iptables -w -P INPUT ACCEPT
iptables -w -P FORWARD ACCEPT
iptables -w -D FORWARD -m mark --mark 0x10000/0x10000 -j ACCEPT 2> /dev/null
for table in filter mangle raw; do
	iptables-save -t $table | grep -E '^-A (INPUT|FORWARD|PREROUTING) -j (ufw|cali)-' | sed 's/^-A/-D/' | while read rule; do iptables -w -t $table $rule; done
	chains=$(iptables-save -t $table | grep -E -o '^:(ufw|cali)-[^ ]*' | tr -d :)
	for chain in $chains; do iptables -w -t $table -F $chain; done
	for chain in $chains; do iptables -w -t $table -X $chain; done
done
true`

// Firewall replaces a node's host firewall.
func (l *Lab) Firewall(ctx context.Context, name string, kind Firewall) error {
	if _, found := l.config.findNode(name); !found {
		return l.unknownNameError(name, "a node")
	}
	to, found := firewallRules[kind]
	if !found && kind != NoFirewall {
		return fmt.Errorf("unknown firewall %q: use %s or one of %v", kind, NoFirewall, slices.Sorted(maps.Keys(firewallRules)))
	}
	if _, err := l.Output(ctx, name, "sh", "-c", removeFirewall); err != nil {
		return fmt.Errorf("removing the firewall of %s: %w", name, err)
	}
	if kind == NoFirewall {
		return nil
	}
	var output tailBuffer
	code, err := l.Exec(ctx, name, strings.Fields(to.program), wire.Streams{Stdin: strings.NewReader(to.rules), Stdout: &output, Stderr: &output})
	if err != nil {
		return fmt.Errorf("changing the firewall of %s: %w", name, err)
	}
	if code != 0 {
		return fmt.Errorf("changing the firewall of %s: %s", name, output.String())
	}
	return nil
}
