// Package vipprobe detects whether client packets for a VIP reach IPVS on a director, or
// whether the node drops them first, as a typical host firewall does. Start with Prober.Probe and
// Status.
//
// A VIP is a local address on every director, so a director's own connect() never leaves its node.
// A Prober instead sends what a client would: a SYN to the MAC address of another director. IPVS
// there forwards it to a real server, which replies to the prober.
//
// # How a director uses it
//
// Every director has all VIPs and services, whether or not it announces them. Any director can
// therefore probe any other, and knows before a takeover which ones can forward.
//
//   - Every few seconds, each director probes the others for the pool's TCP services that have a
//     healthy server.
//   - Directors share the results. Each keeps a Status per director and service, and updates it
//     with Result.Observation.
//   - Each director also calls ReadCounts for the services that its firewall appears to drop, and
//     updates a Status with Counts.Observation. This is the only input for UDP and for a single director. It also keeps
//     servers that have just failed from looking like a firewall, since packets still reach IPVS.
//   - If the active director's Status is Dropping, the VirtualServer is not ready, with the reason
//     DroppedBeforeIPVS. The director finds the responsible chain with package firewall, and hands
//     over if another director is Accepting.
//   - A Dropping director is not a candidate while another is Accepting, so priorities do not move
//     the VIP back to it.
package vipprobe
