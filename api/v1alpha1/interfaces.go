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
	// ConditionInterfacesReady is False if a secondary interface with a VIP or gateway has failed.
	// The director then hands over to one whose interfaces work.
	ConditionInterfacesReady = "InterfacesReady"

	// ConditionGatewaysReady is True if the director can announce all gateways of its pool.
	ConditionGatewaysReady = "GatewaysReady"
)

// Reasons that concern secondary interfaces and gateways.
const (
	// ReasonNeighborsSilent means that an interface has carrier, but no known host answers on it.
	ReasonNeighborsSilent = "NeighborsSilent"

	// ReasonGatewayUnusable means that a gateway is on none of the director's networks, or is a
	// reserved address.
	ReasonGatewayUnusable = "GatewayUnusable"
)
