// Package ethernet knows the frames by which stations of an Ethernet segment find each
// other, those of ARP and of neighbour discovery, and the sockets that carry them.
//
// Decoders take nothing that breaks a rule of its RFC. Nothing is decided here.
package ethernet
