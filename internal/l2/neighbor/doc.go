// Package neighbor finds out which hosts on an interface's L2 network answer for an address. Like
// arping, it sends ARP requests or neighbor solicitations and never claims the address.
//
// The election uses it to distinguish a failed node from a network partition, and directors use it
// to check that a new VIP is unused. Start with Prober.Probe for a single probe, and Poller
// for continuous monitoring.
package neighbor
