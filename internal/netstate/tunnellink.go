package netstate

// TunnelLink6 is the interface on which tunneled IPv6 packets arrive on a node.
const TunnelLink6 = "ip6tnl0"
