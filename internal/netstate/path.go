package netstate

import "net/netip"

// The next hops of the routes through OwnPodsLink.
var (
	OwnPodsGateway4 = netip.MustParseAddr("169.254.77.2")
	OwnPodsGateway6 = netip.MustParseAddr("fe80::4c56:5302")
)

// Path is what the packets of a forwarded TCP connection show of their real server.
type Path struct {
	// To is their destination: the VIP, or the real server after NAT and on a pod's node.
	To netip.AddrPort
	// Via is their next hop or the end of their tunnel. It is the address of To if they do not
	// leave the node.
	Via netip.Addr
}
