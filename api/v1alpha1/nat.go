package v1alpha1

// NAT configures the forwarding method NAT.
type NAT struct {
	// clientAddress determines the source address that real servers see.
	//
	// With Preserved, the default, they see the client's address, and must route their replies
	// through one of the DirectorPool's gateways. Open connections survive a takeover. Clients on
	// the gateway's network or on a director are masqueraded.
	//
	// With Masqueraded, they see the active director's address. They need no gateway and may be
	// behind a router, but open connections end when the VIP moves or this field changes.
	// +optional
	ClientAddress ClientAddress `json:"clientAddress,omitempty"`
}

// ClientAddress determines the source address that real servers see with NAT.
//
// +kubebuilder:validation:Enum=Preserved;Masqueraded
type ClientAddress string

// Values of ClientAddress.
const (
	ClientAddressPreserved   ClientAddress = "Preserved"
	ClientAddressMasqueraded ClientAddress = "Masqueraded"
)

// Gateway is a router address for real servers, which moves with the VIPs.
type Gateway struct {
	// address is an unused address on a network of the directors. It answers ping, but accepts no
	// connections and cannot be a VIP.
	// +required
	Address IPAddress `json:"address,omitempty"`
}

// Reasons that concern the forwarding method NAT.
const (
	// ReasonNoGateway means that NAT needs a gateway (`pool.gateways`) on the interface to the server, and the pool has none.
	//   - Excluded real server
	ReasonNoGateway = "NoGateway"

	// ReasonPortNotTranslatable means that NAT with persistence cannot change the port beside kube-proxy's `ipvs` mode. IPVS does
	// not translate the port of a persistent service that uses a firewall mark.
	//   - Excluded real server
	ReasonPortNotTranslatable = "PortNotTranslatable"

	// ReasonNoReply means that a real server behind NAT receives connections, but no reply passes through the director.
	//   - VirtualServer Ready (False)
	//   - VirtualServer EgressReady (False): None of a node's TCP connections to five or more servers is answered.
	ReasonNoReply = "NoReply"

	// ReasonForwardingDisabled means that the director's node does not forward the packets of real servers behind NAT.
	//   - VirtualServer Programmed (False)
	ReasonForwardingDisabled = "ForwardingDisabled"

	// ReasonRepliesDropped means that the director's firewall drops the replies of real servers behind NAT.
	//   - VirtualServer Ready (False)
	ReasonRepliesDropped = "RepliesDropped"

	// ReasonFTPHelperLoaded means that the kernel module `ip_vs_ftp` breaks passive FTP through NAT.
	//   - VirtualServer Ready (False)
	ReasonFTPHelperLoaded = "FTPHelperLoaded"
)
