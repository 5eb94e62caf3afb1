// Package reachability finds out whether a director takes what clients send to a VIP,
// or whether something on its node drops it before IPVS, as an ordinary host firewall
// does.
//
// A VIP is a local address of every director, so a director's own connect() never
// leaves its node. A Prober sends what a client would: a frame to the MAC address of
// another director. IPVS there forwards it to a real server, which answers the prober.
//
// # How a director uses it
//
// Every director has every VIP and every service, whether it announces them or not. So
// any director can probe any other one, and knows before a takeover who can serve.
//
//   - Every few seconds each director probes every other one for the services of the
//     pool. It leaves out UDP, and services that have no server up.
//   - It tells the other directors the results. Each keeps a Verdict for each director
//     and service, and feeds it with Result.Sign.
//   - Every few seconds each director calls ReadCounts for its services, and feeds the
//     same Verdict with Counts.Sign. That is all there is for UDP, and where nobody
//     probes. It also keeps servers that died a moment ago from being taken for a
//     firewall: what arrives still gets to IPVS.
//   - If the Verdict on the active director says Drops, the VirtualServer is not ready,
//     with the reason DroppedBeforeIPVS. The active director asks package firewall which
//     chain it is. It hands over if the Verdict on another director says Takes.
//   - A director that drops does not become a candidate while another one takes. So
//     priorities do not bring the VIP back to it.
package reachability
