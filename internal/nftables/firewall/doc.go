// Package firewall finds the host firewall chain that drops client packets for a VIP before they
// reach IPVS, and suggests a command that allows them. It only reads nftables, which also holds the
// rules of firewalld and, through iptables-nft, those of ufw and other tools.
//
// Start with Find, which evaluates the rules for one packet as the kernel would. It treats a rule
// with an unsupported match as not matching. It may therefore miss a rule that allows the packet,
// but never a catch-all rule that drops it. Find also recognizes reverse path filters: see Route.
package firewall
