// Package ethernet encodes and decodes ARP and IPv6 neighbor discovery (NDP) frames, and declares
// the interfaces of the sockets that carry them. The decoders reject frames that violate the RFCs.
//
// Start with frames.go, which builds the frames that directors send, and the Port interface in
// network.go.
package ethernet
