// Package announce attracts the traffic for VIPs to a director. It answers ARP requests and IPv6
// neighbor solicitations, sends gratuitous announcements, and reports other hosts that claim a VIP.
// The caller decides which VIPs to advertise and how to handle a Claim.
//
// The package uses packet sockets rather than the kernel's ARP and NDP, because a standby director
// also has every VIP as a local address and its kernel must not answer. A director that stalls must
// stop sending too, since a peer may have taken over: see Fence.
//
// Start with Announcer in announcer.go. run.go is its send loop and receive.go its receive path.
// They combine these parts:
//
//   - vipTable (vips.go, respond.go): the role of each VIP, and the reaction to a packet.
//   - fencedLink (link.go): the interface state and the fence, which every outgoing frame passes.
//   - socketManager (sockets.go): opening, reading and reopening sockets.
//   - schedule and pacer: when each VIP is announced.
//   - neighborCache and directedQueue (neighbors.go, directed.go): announcements to individual neighbors.
//   - conflictMonitor (conflicts.go): reporting claims and limiting defenses.
package announce
