// Package firewall finds the chain of a host firewall that drops what clients send to a
// VIP before IPVS gets it, and says what to allow. It reads nftables, in which the rules
// of firewalld, and of ufw and others by iptables-nft, are too. It changes nothing.
//
// Find goes through the rules with a packet as the kernel would. It does not know all
// matches. A rule with one that it does not know is passed over, as if it did not match:
// so a rule that allows the packet may be missed, never one that drops everything else.
package firewall
