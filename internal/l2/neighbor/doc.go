// Package neighbor asks the Ethernet segment of an interface who has an address.
//
// A Prober asks by ARP or neighbour solicitation, as arping does, and claims
// nothing. The election needs it to tell a dead machine from a lost network, whoever
// announces the VIPs and however that is done; a VIP that is new is asked for before
// it is served.
package neighbor
