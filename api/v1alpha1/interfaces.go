package v1alpha1

// SecondaryInterface is a further interface on which a director announces VIPs or gateways.
type SecondaryInterface struct {
	// name is the name of the interface.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=15
	// +required
	Name string `json:"name,omitempty"`

	// mac is the MAC address of the interface. It is empty while the interface does not exist.
	// +kubebuilder:validation:MaxLength=59
	// +optional
	MAC string `json:"mac,omitempty"`

	// addresses are the node's addresses in the networks that the DirectorPool uses on this
	// interface, with prefix lengths. They stay listed while the interface is down.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// unnumberedNetworks are the networks that the DirectorPool uses on this interface, and to which
	// the node has only a link route, such as 192.168.30.0/24.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +optional
	UnnumberedNetworks []string `json:"unnumberedNetworks,omitempty"`
}

// Conditions that a Director has only if its pool uses the feature.
const (
	// ConditionInterfacesReady indicates whether the secondary interfaces work. It is Unknown with the reverse path filter reasons
	// of a VirtualServer's `Ready`.
	//
	// While it is False, the director hands over to one whose interfaces work.
	ConditionInterfacesReady = "InterfacesReady"

	// ConditionGatewaysReady indicates whether the director can announce the pool's NAT gateways. A gateway can also fail for the
	// same reasons as a VIP.
	ConditionGatewaysReady = "GatewaysReady"
)

// Reasons that concern secondary interfaces and gateways.
const (
	// ReasonNeighborsSilent means that an interface has carrier, but no known host answers on it.
	//   - Director InterfacesReady (False or Unknown)
	//   - VirtualServer Ready (False): No known host answers on the VIP's interface.
	ReasonNeighborsSilent = "NeighborsSilent"

	// ReasonGatewayUnusable means that a gateway is on none of the director's networks or is a
	// reserved address, or the pool disables the guard.
	//   - Director GatewaysReady (False)
	ReasonGatewayUnusable = "GatewayUnusable"
)
